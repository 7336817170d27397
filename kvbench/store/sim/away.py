"""A member is kept away until the others have compacted what it lacks, and what happens while it gets a snapshot."""

from kvbench.jit import kernel
from kvbench.store.member.state import MemberState
from kvbench.store.sim import nemesis
from kvbench.store.sim.agenda import chance, draw, schedule
from kvbench.store.sim.crashing import crash
from kvbench.store.sim.sim_records import LOADING, Happening, Met, World

RESTART, LOOK_AWAY, ROOM = int(Happening.RESTART), int(Happening.LOOK_AWAY), int(Happening.ROOM)
STRIKE_INSTALL = int(Happening.STRIKE_INSTALL)
KEPT_AWAY, LEADER_CHANGE = int(Met.KEPT_AWAY), int(Met.INSTALL_LEADER_CHANGE)
MS, S = nemesis.MS, nemesis.S
LOOK_NS = 50 * MS
AWAY_NS_MAX = 8 * S


@kernel
def send_away(world: World, who: int) -> None:
    """Cut a member off, have it pause, or have it crash; the others can reach each other."""
    state, own = world.state[0], world.members[who]
    nemesis.mend(state)
    state["away"] = who
    state["away_way"] = draw(state, 3)
    state["away_ns"] = state["now_ns"]
    own["doomed"] = 0
    if state["away_way"] == nemesis.CRASHED:
        crash(world, who, -1)
    elif state["away_way"] == nemesis.PAUSED:
        own["resumes_ns"] = int(state["now_ns"]) + 2 * LOOK_NS
    schedule(world, int(state["now_ns"]) + LOOK_NS, LOOK_AWAY, who, int(state["away_ns"]), 0)


@kernel
def bring_back(world: World) -> None:
    """Nobody is kept away any more."""
    state = world.state[0]
    who = int(state["away"])
    if who < 0:
        return
    state["away"] = -1
    if state["away_way"] == nemesis.CRASHED and world.members[who]["up"] == 0:
        schedule(world, int(state["now_ns"]) + draw(state, 50 * MS), RESTART, who, 0, 0)
    elif state["away_way"] == nemesis.PAUSED:
        world.members[who]["resumes_ns"] = state["now_ns"]


@kernel
def look(world: World, since_ns: int) -> None:
    """Bring the member back that has been away since then, if it has missed enough; else look again soon."""
    state = world.state[0]
    who, leader, now = int(state["away"]), int(state["leader"]), int(state["now_ns"])
    if who < 0 or state["away_ns"] != since_ns:
        return
    missed = leader != who and world.members[leader]["base_index"] > world.members[who]["last_index"]
    if missed or now - since_ns > AWAY_NS_MAX:
        state["met"][KEPT_AWAY] += 1 if missed else 0
        bring_back(world)
        return
    if state["away_way"] == nemesis.PAUSED:
        world.members[who]["resumes_ns"] = now + 2 * LOOK_NS
    schedule(world, now + LOOK_NS, LOOK_AWAY, who, since_ns, 0)


@kernel
def note_receiving(world: World, member: MemberState, who: int) -> int:
    """Take note of what a member has of a snapshot; one that begins to receive may be struck. 0, or AGENDA_FULL."""
    state, own, raft = world.state[0], world.members[who], member.raft.state[0]
    stage = int(member.state[0]["receive_stage"])
    if stage == 0 and member.state[0]["loading"] == 1 and own["receiving"] != 0:
        stage = LOADING
    begins = stage != 0 and own["receiving"] == 0
    own["receiving"] = stage
    own["base_index"] = raft["base_index"]
    own["last_index"] = raft["last_index"]
    if begins:
        own["receive_term"] = raft["term"]
        if state["healed"] == 0 and chance(state, 600):
            usual = 2 * int(state["options"]["delay_ns"]) + int(state["options"]["disk_ns"])
            return schedule(world, int(state["now_ns"]) + draw(state, 12 * usual), STRIKE_INSTALL, who, 0, 0)
    elif stage != 0 and raft["term"] > own["receive_term"] and raft["leader"] >= 0:
        own["receive_term"] = raft["term"]
        state["met"][LEADER_CHANGE] += 1
    return 0


@kernel
def strike_install(world: World, who: int) -> None:
    """A member that receives a snapshot: it crashes, its leader crashes or is cut off, or its disk is full."""
    state = world.state[0]
    if state["healed"] == 1 or world.members[who]["receiving"] == 0:
        return
    dice = draw(state, 5)
    if dice == 0:
        crash(world, who, 300 * MS)
    elif dice == 1:
        crash(world, int(state["leader"]), 300 * MS)
    elif dice == 2:
        nemesis.isolate(state, int(state["leader"]))
    else:
        world.members[who]["full"] = 1
        schedule(world, int(state["now_ns"]) + 200 * MS + draw(state, S), ROOM, who, 0, 0)
