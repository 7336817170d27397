// Polls the run's state (state.py) and shows it. Text from the run is only ever assigned to textContent.
"use strict";

const POLL_MS = 250;
const REFUSAL_MS = 4000;
const CHART_S = 60;
const BASELINE = 92; // Of the chart's 100 units of height; the health strip is below it.

const find = (selector, parent = document) => parent.querySelector(selector);
const whole = (number) => Math.round(number).toLocaleString("en-US");
const clock = (seconds) => `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, "0")}`;
const sentence = (text) => text.replace(/^(?!etcd|raft|zookeeper|kvbench|m\d)./, (letter) => letter.toUpperCase());

function setText(selector, text, parent = document) {
  const element = find(selector, parent);
  if (element.textContent !== text) element.textContent = text;
}

async function call(path, method = "GET") {
  const response = await fetch(path, { method, headers: { Authorization: `Bearer ${location.hash.slice(1)}` } })
    .catch(() => { throw new Error("kvbench does not answer; the run may have ended"); });
  if (!response.ok) throw new Error(await response.text());
  return response;
}

// Elements are reused by key, so that a button keeps its focus and never changes its meaning in the middle of a click.
function showList(parent, template, items, keyOf, show) {
  const existing = new Map([...parent.children].map((child) => [child.dataset.key, child]));
  items.forEach((item, position) => {
    const key = keyOf(item);
    const element = existing.get(key) ?? find(template).content.firstElementChild.cloneNode(true);
    existing.delete(key);
    element.dataset.key = key;
    if (parent.children[position] !== element) parent.insertBefore(element, parent.children[position] ?? null);
    show(element, item);
  });
  while (parent.children.length > items.length) parent.lastElementChild.remove();
}

function showButtons(parent, buttons) {
  showList(find(":scope > .buttons", parent), "#button", buttons, (button) => button.id, (element, button) => {
    element.textContent ||= button.label;
    element.onclick = () => call(`press/${button.id}`, "POST").catch((error) => {
      setText("#refusal", sentence(error.message));
      setTimeout(() => setText("#refusal", ""), REFUSAL_MS);
    });
  });
}

function showNode(element, node) {
  element.className = !node.is_up ? "down" : node.role === "leader" ? "leader" : "";
  for (const field of ["name", "role", "detail"]) setText(`.${field}`, node[field], element);
  showButtons(element, node.buttons);
}

function showChart(element, rates, state) {
  const highest = 1.15 * Math.max(1, ...rates.map(([, rate]) => rate));
  const unit = 10 ** Math.floor(Math.log10(highest)) / 2;
  const top = Math.ceil(highest / unit) * unit;
  const x = (seconds) => seconds - state.now_s + CHART_S;
  const box = (from, to, y, height) => `M${x(from)},${y}H${x(to)}v${height}H${x(from)}z`;
  const strip = (wanted) => rates.map(([at, , healthy], position) =>
    healthy === wanted ? box(at, rates[position + 1]?.[0] ?? state.now_s, BASELINE + 2, 6) : "").join("");
  const line = rates.map(([at, rate], position) => `${position ? "L" : "M"}${x(at)},${BASELINE * (1 - rate / top)}`).join("");
  const paths = {
    line,
    area: line && `${line}V${BASELINE}H${x(rates[0][0])}z`,
    spans: state.log.map((entry) => box(entry.start_s, (entry.end_s ?? state.now_s) + 0.2, 0, BASELINE)).join(""),
    good: strip(true),
    bad: strip(false),
  };
  for (const [name, path] of Object.entries(paths)) find(`.${name}`, element).setAttribute("d", path);
  setText(".scale", `0 to ${whole(top)}/s, events shaded`, element);
}

function showService(element, service, state) {
  const p99 = service.p99_ms;
  element.className = service.healthy ? "" : "unhealthy";
  setText("h2", service.name, element);
  setText(".health", `Healthy: ${service.healthy ? "True" : "False"}`, element);
  setText(".reason", service.reason, element);
  setText(".rate", whole(service.rate), element);
  setText(".unit", service.unit, element);
  setText(".p99", p99 === null ? "–" : p99 >= 10 ? whole(p99) : p99.toPrecision(2), element);
  showChart(element, service.rates, state);
  showList(find(".nodes", element), "#node", service.nodes, (node) => node.name, showNode);
  showButtons(element, service.buttons);
}

function showHeadline(text, mood) {
  setText("#headline", sentence(text));
  find("#headline").className = mood;
  find("#services").className = mood === "calm" || mood === "fault" ? "" : "stale";
}

function show(state) {
  setText("#run", [state.workload, state.target].filter(Boolean).join(" on "));
  setText("#progress", state.progress);
  setText("#notes", state.notes.map(sentence).join("\n"));
  showHeadline(state.headline, state.mood);
  showList(find("#services"), "#service", state.services, (service) => service.name,
    (element, service) => showService(element, service, state));
  showList(find("#log"), "#entry", [...state.log].reverse(), (entry) => String(entry.start_s), (element, entry) => {
    setText("time", clock(entry.start_s), element);
    setText("span", sentence(entry.text), element);
  });
}

async function poll() {
  try {
    const state = await (await call("state")).json();
    show(state);
    if (state.is_over) return;
  } catch (error) {
    showHeadline(error.message, "failed");
  }
  setTimeout(poll, POLL_MS);
}

addEventListener("hashchange", () => location.reload());
poll();
