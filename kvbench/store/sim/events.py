"""One event after another: the simulation's loop."""

from kvbench.jit import kernel
from kvbench.store.keyspace.auth_table import ANONYMOUS
from kvbench.store.member import compiled_step
from kvbench.store.member.state import MemberState
from kvbench.store.sim import away, clients, nemesis, network, watching
from kvbench.store.sim.agenda import chance, draw, schedule, take_next, trace
from kvbench.store.sim.crashing import crash
from kvbench.store.sim.outputs import fail_command, finish_command, is_failing, schedule_next, settle_outputs
from kvbench.store.sim.sim_records import PACKET_BYTES, Event, Failure, Happening, Met, World, WorldState

TICK, PACKET, DISK, CLIENT = int(Happening.TICK), int(Happening.PACKET), int(Happening.DISK), int(Happening.CLIENT)
FAULT, ROOM, RESTART = int(Happening.FAULT), int(Happening.ROOM), int(Happening.RESTART)
LINK, TIMEOUT, ISOLATE = int(Happening.LINK), int(Happening.TIMEOUT), int(Happening.ISOLATE)
STRIKE_DOWN, LOOK_AWAY = int(Happening.STRIKE_DOWN), int(Happening.LOOK_AWAY)
STRIKE_INSTALL, WATCH = int(Happening.STRIKE_INSTALL), int(Happening.WATCH)
NO_PROGRESS, WORLD_FULL = int(Failure.NO_PROGRESS), int(Failure.WORLD_FULL)
PAUSED, CLOCK_STEPPED = int(Met.PAUSE), int(Met.CLOCK_STEP)

MS, S = nemesis.MS, nemesis.S
TICK_NS = 10 * MS
TIMEOUT_NS = 4 * S
ANSWERS_WANTED = 8
"""Operations of each client that the healed world must answer."""
QUIET_NS = 2 * S
LEASE_QUIET_NS = 7 * S
"""How long the world then runs on: until all members have applied all; until leases that nobody keeps have expired."""

GO_ON = 0
DONE = 1
"""The world is quiet: every member can be looked at."""
START_MEMBER = 2
"""A member (``state["failure_member"]``) is to be made anew from its disk by the caller, who then calls again."""
FAILED = 3
"""``state["failure"]`` says how."""


@kernel
def local_ns(world: World, who: int) -> int:
    """A member's clock."""
    return int(world.state[0]["now_ns"]) + int(world.members[who]["clock_ns"])


@kernel
def ask(world: World, member: MemberState, one: int, who: int, now: int) -> int:
    """A client begins an operation at a member. Returns 0, or WORLD_FULL."""
    state, client = world.state[0], world.clients[one]
    if state["operations"] == len(world.history):
        return WORLD_FULL
    end = clients.begin_operation(world, one, who)
    client["operation"] += 1
    client["incarnation"], client["term"] = world.members[who]["incarnation"], member.raft.state[0]["term"]
    handle = one | int(client["operation"]) << 8
    method = int(client["method"])
    result = compiled_step.offer(member, now, handle, method, ANONYMOUS, world.scratch, clients.REQUEST_AT, end)
    if result == 0:
        return schedule(world, int(state["now_ns"]) + TIMEOUT_NS, TIMEOUT, 0, one, int(client["operation"]))
    if result > 0:
        clients.take_back(world, one)
    else:
        clients.end_refused(world, one)
    return schedule_next(world, one)


@kernel
def handle(world: World, member: MemberState, event: Event, who: int) -> int:
    """An event that happens to a member that is up. Returns 0, or a Failure."""
    kind, a, b, now = int(event["kind"]), int(event["a"]), int(event["b"]), local_ns(world, who)
    result = 0
    if kind == TICK:
        compiled_step.tick(member, now)
        result = schedule(world, int(world.state[0]["now_ns"]) + TICK_NS, TICK, who, 0, b)
    elif kind == PACKET:
        row = world.packets[a]
        at = a * PACKET_BYTES
        compiled_step.deliver(member, now, int(row["sender"]), world.packet_bytes, at, at + int(row["bytes"]))
        network.release(world, a)
    elif kind == DISK:
        if is_failing(world, who, a):
            return fail_command(world, member, who, a, now)
        result = finish_command(world, member, who, a, now)
    elif kind == CLIENT:
        result = ask(world, member, a, who, now)
    elif kind == WATCH:
        result = watching.act(world, member.store, a, who)
        if result != 0:
            return result
    else:
        if b == 0:
            compiled_step.disconnected(member, now, a)
        if world.members[a]["up"] == 1:
            compiled_step.connected(member, now, a)
    if result != 0:
        return WORLD_FULL
    return settle_outputs(world, member, who, now)


@kernel
def any_member(world: World) -> int:
    """A member that is up, or -1; seldom the one that is kept away, where all would have to wait."""
    state = world.state[0]
    members = int(state["options"]["members"])
    first = draw(state, members)
    for i in range(members):
        who = (first + i) % members
        if who == state["away"] and chance(state, 950):
            continue
        if world.members[who]["up"] == 1:
            return who
    return -1


@kernel
def strike(world: World) -> None:
    """The next adversity."""
    state = world.state[0]
    kind, who = nemesis.next_adversity(state), draw(state, int(state["options"]["members"]))
    if chance(state, 500):
        who = int(state["leader"])
    now, own = int(state["now_ns"]), world.members[who]
    if state["away"] >= 0 and chance(state, 850):
        return  # the others have to get on
    trace(state, kind, who)
    if kind == nemesis.PARTITION:
        nemesis.partition(state)
    elif kind == nemesis.ONE_WAY:
        nemesis.cut_one_way(state, who)
    elif kind == nemesis.PAUSE:
        own["resumes_ns"] = min(now + 50 * MS + draw(state, 4 * S), int(state["options"]["faults_end_ns"]))
        state["met"][PAUSED] += 1
    elif kind == nemesis.CRASH and chance(state, 300):
        crash(world, who, S)
    elif kind == nemesis.CRASH:
        own["doomed"] = 1
    elif kind == nemesis.ALL_CRASH:
        for one in range(int(state["options"]["members"])):
            crash(world, one, S)
    elif kind == nemesis.FULL_DISK:
        own["full"] = 1
        schedule(world, now + 500 * MS + draw(state, 3 * S), ROOM, who, 0, 0)
    elif kind == nemesis.DEGRADATION:
        nemesis.degrade(state, own)
    elif kind == nemesis.CLOCK_STEP:
        own["clock_ns"] += 10 * MS + draw(state, 4 * S)
        state["met"][CLOCK_STEPPED] += 1
    elif kind == nemesis.AWAY and state["away"] < 0:
        away.send_away(world, who)
        return
    if chance(state, 400):
        nemesis.mend(state)


@kernel
def heal(world: World) -> None:
    """No more adversities: the ways work, pauses end, disks have room, who is down starts soon."""
    state = world.state[0]
    state["healed"] = 1
    nemesis.mend(state)
    away.bring_back(world)
    for who in range(int(state["options"]["members"])):
        own = world.members[who]
        own["resumes_ns"] = min(int(own["resumes_ns"]), int(state["now_ns"]))
        own["full"] = 0
        own["doomed"] = 0
    for one in range(int(state["options"]["clients"])):
        world.clients[one]["done"] = 0


@kernel
def happen(world: World, event: Event) -> int:
    """An event that is no member's. Returns GO_ON, or START_MEMBER."""
    state = world.state[0]
    kind, who = int(event["kind"]), int(event["member"])
    if kind == FAULT:
        if state["now_ns"] >= state["options"]["faults_end_ns"]:
            heal(world)
        else:
            strike(world)
            gap = int(state["options"]["fault_gap_ns"])
            schedule(world, int(state["now_ns"]) + gap // 4 + draw(state, 2 * gap), FAULT, 0, 0, 0)
    elif kind == ROOM:
        world.members[who]["full"] = 0
    elif kind == LOOK_AWAY:
        away.look(world, int(event["a"]))
    elif kind == STRIKE_INSTALL:
        away.strike_install(world, who)
    elif kind == ISOLATE or kind == STRIKE_DOWN:
        if state["healed"] == 0 and kind == ISOLATE:
            nemesis.isolate(state, who)
        elif state["healed"] == 0:
            crash(world, who, 20 * MS)
    elif kind == TIMEOUT:
        client = world.clients[event["a"]]
        if client["operation"] == event["b"] and client["wish"] != 0:
            clients.end_unknown(world, int(event["a"]))
            schedule_next(world, int(event["a"]))
    elif world.members[who]["up"] == 0:
        state["failure_member"] = who
        return START_MEMBER
    return GO_ON


@kernel
def started(world: World, who: int) -> None:
    """A member was made from its disk: its clock ticks, and members learn of each other."""
    state, own = world.state[0], world.members[who]
    own["up"] = 1
    own["applied"] = 0
    own["receiving"] = 0
    for met in range(len(own["noted"])):
        own["noted"][met] = 0
    schedule(world, int(state["now_ns"]) + draw(state, TICK_NS), TICK, who, 0, int(own["incarnation"]))
    for other in range(int(state["options"]["members"])):
        if other != who and world.members[other]["up"] == 1:
            schedule(world, int(state["now_ns"]) + draw(state, 20 * MS), LINK, other, who, 1)
            schedule(world, int(state["now_ns"]) + draw(state, 20 * MS), LINK, who, other, 1)


@kernel
def member_of(world: World, event: Event) -> int:
    """Which member an event happens to: one that is up and at work; -1: none any more; -2: later, see ``postpone``."""
    kind = int(event["kind"])
    who = int(event["member"])
    if kind == WATCH and watching.is_open(world, int(event["a"])):
        who = int(world.watching[event["a"]]["member"])
    elif kind == WATCH:
        world.watching[event["a"]]["member"] = -1
    if kind == CLIENT or (kind == WATCH and world.watching[event["a"]]["member"] < 0):
        who = any_member(world)
    if who < 0:
        return -2
    own = world.members[who]
    stale = (kind == TICK or kind == DISK) and event["b"] != own["incarnation"]
    if own["up"] == 0 or stale:
        return -1
    if kind == PACKET and not network.arrives(world, int(event["a"]), who):
        return -1
    return who


@kernel
def postpone(world: World, event: Event, at_ns: int) -> int:
    """Have an event later. Returns what ``schedule`` does."""
    kind, who, a, b = int(event["kind"]), int(event["member"]), int(event["a"]), int(event["b"])
    return schedule(world, at_ns, kind, who, a, b)


@kernel
def is_alarmed(world: World) -> bool:
    """Whether a member is down or knows of an alarm. Where a disk was damaged, its member may never come to lift it."""
    state = world.state[0]
    for who in range(int(state["options"]["members"])):
        own = world.members[who]
        if state["damaged"] < 0 and (own["up"] == 0 or own["alarms"] != 0):
            return True
    return False


@kernel
def is_quiet(world: World) -> bool:
    """Whether the healed world has given its clients all they want, and what expires had time to expire."""
    state = world.state[0]
    if state["healed"] == 0:
        return False
    if state["quiet_ns"] == 0:
        if is_alarmed(world):
            return False
        for one in range(int(state["options"]["clients"])):
            if world.clients[one]["done"] < ANSWERS_WANTED:
                return False
        state["quiet_ns"] = state["now_ns"]
    wait_ns = LEASE_QUIET_NS if state["options"]["leases"] == 1 else QUIET_NS
    return bool(state["now_ns"] > state["quiet_ns"] + wait_ns)


@kernel
def fail(state: WorldState, failure: int, who: int) -> int:
    """The run proved something wrong. Returns FAILED."""
    state["failure"], state["failure_member"] = failure, who
    return FAILED


@kernel
def run(world: World, n0: MemberState, n1: MemberState, n2: MemberState, n3: MemberState, n4: MemberState) -> int:
    """Let things happen until there is something for the caller to do: DONE, START_MEMBER or FAILED."""
    state = world.state[0]
    while True:
        slot = take_next(world)
        if slot < 0:
            return fail(state, WORLD_FULL, 0)
        event = world.events[slot]
        kind = int(event["kind"])
        state["now_ns"] = event["at_ns"]
        state["events"] += 1
        trace(state, kind << 8 | int(event["member"]), int(event["at_ns"]))
        if state["now_ns"] > state["options"]["end_ns"]:
            return fail(state, NO_PROGRESS, 0)
        if is_quiet(world):
            return DONE
        is_world = kind == FAULT or kind == ROOM or kind == TIMEOUT or kind == RESTART or kind == ISOLATE
        if is_world or kind == STRIKE_DOWN or kind == LOOK_AWAY or kind == STRIKE_INSTALL:
            if happen(world, event) == START_MEMBER:
                return START_MEMBER
            continue
        if kind == CLIENT and state["quiet_ns"] != 0:
            continue
        who = member_of(world, event)
        result = 0
        if who == -2:
            result = postpone(world, event, int(state["now_ns"]) + 50 * MS)
        elif who < 0:
            if kind == PACKET:
                network.release(world, int(event["a"]))
        elif kind == DISK and world.members[who]["doomed"] == 1:
            crash(world, who, S)
        elif world.members[who]["resumes_ns"] > state["now_ns"]:
            result = postpone(world, event, int(world.members[who]["resumes_ns"]))
        else:
            member = n0
            if who == 1:
                member = n1
            elif who == 2:
                member = n2
            elif who == 3:
                member = n3
            elif who == 4:
                member = n4
            result = handle(world, member, event, who)
        if result != 0:
            return fail(state, WORLD_FULL if result < 0 else result, who)


@kernel
def begin(world: World, seed: int) -> None:
    """Choose the options of a seed, and have every member and client of an empty world begin soon."""
    state = world.state[0]
    for slot in range(len(world.events)):
        world.heap[slot] = slot
    for packet in range(len(world.packets)):
        world.packets_free[packet] = packet
    state["seed"], state["packets_free"], state["damaged"] = seed, len(world.packets), -1
    state["away"] = -1
    nemesis.choose_options(state)
    options = state["options"]
    for who in range(int(options["members"])):
        world.members[who]["clock_ns"] = S + draw(state, S)
        schedule(world, draw(state, 50 * MS), RESTART, who, 0, 0)
    for one in range(int(options["clients"])):
        schedule(world, 500 * MS + draw(state, 500 * MS), CLIENT, 0, one, 0)
    watching.begin(world)
    schedule(world, S + draw(state, S), FAULT, 0, 0, 0)
