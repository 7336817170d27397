// Extras for those who have scripts: tables that sort, read-outs, and a part of the time in all charts at once.
(() => {
  "use strict";
  const all = (selector, from = document) => [...from.querySelectorAll(selector)];
  const shown = (value) => {
    if (!value) return "0";
    const places = Math.max(0, 2 - Math.floor(Math.log10(Math.abs(value))));
    return places > 0 ? value.toFixed(Math.min(places, 9))
      : Number(value.toPrecision(3)).toLocaleString("en", {maximumFractionDigits: 0});
  };

  for (const table of all("table")) {
    const body = table.tBodies[0], first = [...body.rows];
    all("th", table).forEach((head, place) => {
      head.setAttribute("aria-sort", "none");
      head.tabIndex = 0;
      const sort = () => {
        const was = head.getAttribute("aria-sort");
        const now = was === "none" ? "ascending" : was === "ascending" ? "descending" : "none";
        all("th", table).forEach((other) => other.setAttribute("aria-sort", "none"));
        head.setAttribute("aria-sort", now);
        const key = (row) => {
          const cell = row.cells[place];
          return cell.dataset.key === undefined ? cell.textContent.trim() : Number(cell.dataset.key);
        };
        const order = (a, b) => typeof a === "number" && typeof b === "number" ? a - b
          : typeof a === "number" ? -1 : typeof b === "number" ? 1 : a.localeCompare(b, "en", {numeric: true});
        const rows = now === "none" ? first : [...first].sort((a, b) => order(key(a), key(b)));
        body.append(...(now === "descending" ? rows.reverse() : rows));
      };
      head.addEventListener("click", sort);
      head.addEventListener("keydown", (event) => {
        if (event.key === "Enter" || event.key === " ") { event.preventDefault(); sort(); }
      });
    });
  }

  // Charts as files, for those who have the page alone: with title and caption within the picture, as on this screen.
  const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(name);
  const folded = (text, letters) => text.match(new RegExp(`.{1,${letters}}(?: |$)`, "g")) || [text];
  const pictureOf = (figure) => {
    const chart = figure.querySelector("svg.wide"), {width, height} = chart.viewBox.baseVal, inside = chart.cloneNode(true);
    const caption = folded(figure.dataset.caption, 125), whole = [width + 40, height + 70 + 13 * caption.length];
    Object.entries({x: 20, y: 46, width, height}).forEach(([name, value]) => inside.setAttribute(name, value));
    const xml = (node) => new XMLSerializer().serializeToString(node);
    const line = (text, y, size, ink, more = "") =>
      `<text x="20" y="${y}" font-size="${size}" fill="var(--${ink})"${more}>${xml(document.createTextNode(text))}</text>`;
    const lines = caption.map((text, place) => line(text, height + 66 + 13 * place, 10, "quiet")).join("");
    const text = `<svg xmlns="http://www.w3.org/2000/svg" width="${whole[0]}" height="${whole[1]}" viewBox="0 0 ${whole.join(" ")}"`
      + ` font-family='${chart.getAttribute("font-family")}'><rect width="100%" height="100%" fill="var(--ground)"/>`
      + line(figure.dataset.title, 32, 17, "text", ' font-weight="600"') + xml(inside) + lines + "</svg>";
    return [text.replace(/var\((--\w+)[^)]*\)/g, (_, name) => colour(name)), whole];
  };
  const download = (blob, name) => {
    const link = document.createElement("a");
    link.href = URL.createObjectURL(blob);
    link.download = name;
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), 10000);
  };
  const save = (figure, kind) => {
    const [text, size] = pictureOf(figure), blob = new Blob([text], {type: "image/svg+xml"});
    if (kind === "svg") { download(blob, `${figure.dataset.name}.svg`); return; }
    const image = new Image(), canvas = document.createElement("canvas");
    [canvas.width, canvas.height] = size.map((each) => 2 * each);
    image.onload = () => {
      canvas.getContext("2d").drawImage(image, 0, 0, canvas.width, canvas.height);
      canvas.toBlob((made) => download(made, `${figure.dataset.name}.png`));
    };
    image.src = `data:image/svg+xml;charset=utf-8,${encodeURIComponent(text)}`;
  };
  for (const figure of all("figure[data-name]")) {
    const line = document.createElement("p");
    line.className = "save screen";
    line.append("Save as ");
    for (const kind of ["png", "svg"]) {
      const button = document.createElement("button");
      button.textContent = kind.toUpperCase();
      button.addEventListener("click", () => save(figure, kind));
      line.append(button, " ");
    }
    figure.append(line);
  }

  const axis = (text) => {
    const [kind, low, high] = text.split(" ");
    const a = Number(low), b = Number(high), log = kind === "log" || kind === "odds";
    return {kind, low: a, high: b, at: (share) => log ? a * (b / a) ** share : a + (b - a) * share};
  };
  const moment = (seconds, whole) => {
    if (whole <= 180) return `${Number(seconds.toPrecision(3))} s`;
    const part = (value) => String(Math.floor(value)).padStart(2, "0");
    return `${Math.floor(seconds / 3600)}:${part(seconds / 60 % 60)}:${part(seconds % 60)}`;
  };
  const across = (x, share) => x.kind === "time" ? moment(x.at(share), x.high)
    : x.kind === "index" ? `No. ${Math.round(x.at(share))}`
    : x.kind === "odds" ? `${Number((100 - 100 / x.at(share)).toPrecision(6))} %` : shown(x.at(share));

  // The points of a path in pixels of its plot: "M" and "l" with steps from each point to the next.
  const pointsOf = (path) => {
    if (!path.points) {
      path.points = [];
      for (const part of path.getAttribute("d").split("M").slice(1)) {
        const numbers = part.match(/-?(?:\d+\.?\d*|\.\d+)/g).map(Number);
        let x = 0, y = 0;
        for (let place = 0; place + 1 < numbers.length; place += 2) {
          path.points.push([x += numbers[place], y += numbers[place + 1]]);
        }
      }
    }
    return path.points;
  };
  const nearest = (points, x) => {
    let best = null, distance = 12;
    for (const point of points) {
      const away = Math.abs(point[0] - x);
      if (away < distance) { best = point; distance = away; }
    }
    return best;
  };

  const plots = all("svg.plot").filter((plot) => plot.dataset.x);
  const width = (plot) => plot.width.baseVal.value, height = (plot) => plot.height.baseVal.value;
  const read = document.createElement("div");
  read.className = "read";
  read.hidden = true;
  document.body.append(read);
  let part = null;  // [from, to] of all time axes, as shares; null: all of it

  const inPlot = (plot, event) => {
    const scale = plot.ownerSVGElement.getBoundingClientRect().width / plot.ownerSVGElement.viewBox.baseVal.width;
    const left = plot.ownerSVGElement.getBoundingClientRect().left + plot.x.baseVal.value * scale;
    return Math.min(1, Math.max(0, (event.clientX - left) / (width(plot) * scale)));
  };
  const inWhole = (plot, share) =>
    part && plot.dataset.x.startsWith("time") ? part[0] + share * (part[1] - part[0]) : share;

  const readOut = (plot, event) => {
    const x = axis(plot.dataset.x), y = plot.dataset.y ? axis(plot.dataset.y) : null;
    const share = inWhole(plot, inPlot(plot, event));
    const lines = y ? all("path[data-name]", plot).flatMap((path) => {
      const point = nearest(pointsOf(path), share * width(plot));
      return point ? [[path, y.at(1 - point[1] / height(plot))]] : [];
    }) : [];
    if (!lines.length) { read.hidden = true; return; }
    const head = document.createElement("div");
    head.textContent = across(x, share);
    read.replaceChildren(head, ...lines.map(([path, value]) => {
      const line = document.createElement("div");
      line.style.color = path.getAttribute("stroke");
      line.textContent = `${path.dataset.name}: ${shown(value)}`;
      return line;
    }));
    read.hidden = false;
    const room = document.documentElement.clientWidth - read.offsetWidth - 8;
    read.style.left = `${Math.max(4, Math.min(room, event.pageX + 14))}px`;
    read.style.top = `${event.pageY + 14}px`;
  };

  const whole = document.createElement("button");
  whole.className = "whole screen";
  whole.textContent = "Show the whole time";
  whole.hidden = true;
  document.body.append(whole);
  const zoom = (to) => {
    part = to;
    whole.hidden = !to;
    const [from, until] = to || [0, 1];
    for (const plot of plots.filter((each) => each.dataset.x.startsWith("time"))) {
      const size = width(plot);
      plot.setAttribute("preserveAspectRatio", "none");
      plot.setAttribute("viewBox", `${from * size} 0 ${(until - from) * size} ${height(plot)}`);
      const x = axis(plot.dataset.x);
      if (!plot.dataset.y) continue;  // a row of ticks, whose names are its neighbour's
      for (const text of all("text[data-at]", plot.parentNode)) place(text, plot, x);
      retick(plot, x);
    }
  };
  // Names along the bottom for the part that is shown; those of the whole time come back with it.
  const retick = (plot, x) => {
    const names = all('text[data-at][text-anchor="middle"]', plot.parentNode);
    names.filter((each) => each.dataset.extra).forEach((each) => each.remove());
    if (!part || !names.length) return;
    names.forEach((each) => { each.style.visibility = "hidden"; });
    const [from, until] = part.map((share) => x.at(share));
    const steps = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21600];
    const step = steps.find((each) => (until - from) / each <= width(plot) / 90) || 86400;
    for (let at = Math.ceil(from / step) * step; at <= until; at += step) {
      const name = names[0].cloneNode();
      name.dataset.extra = "1";
      name.dataset.at = at;
      name.style.visibility = "";
      name.textContent = moment(at, x.high);
      name.setAttribute("x", plot.x.baseVal.value + (at - from) / (until - from) * width(plot));
      plot.parentNode.append(name);
    }
  };
  const place = (text, plot, x) => {
    const at = Number(text.dataset.at);
    text.home = text.home || text.getAttribute("x");
    const [from, until] = part || [0, 1];
    const share = ((at - x.low) / (x.high - x.low) - from) / (until - from);
    text.style.visibility = part && (at < 0 || share < -0.001 || share > 1.001) ? "hidden" : "";
    text.setAttribute("x", part && at >= 0 ? plot.x.baseVal.value + share * width(plot) : text.home);
  };
  whole.addEventListener("click", () => zoom(null));
  document.addEventListener("keydown", (event) => { if (event.key === "Escape") zoom(null); });

  for (const plot of plots) {
    const overTime = plot.dataset.x.startsWith("time");
    if (overTime) plot.closest("figure").classList.add("zoomable");
    let start = null;
    plot.addEventListener("pointermove", (event) => readOut(plot, event));
    plot.addEventListener("pointerleave", () => { read.hidden = true; });
    if (!overTime) continue;
    plot.addEventListener("pointerdown", (event) => { start = inWhole(plot, inPlot(plot, event)); event.preventDefault(); });
    plot.addEventListener("dblclick", () => zoom(null));
    window.addEventListener("pointerup", (event) => {
      if (start === null) return;
      const end = inWhole(plot, inPlot(plot, event));
      if (Math.abs(end - start) > 0.01) zoom([Math.min(start, end), Math.max(start, end)]);
      start = null;
    });
  }
})();
