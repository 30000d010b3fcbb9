// Whatever changes the cluster. It is offered only to people whose roles allow it, shows first what the cluster would do, and then asks.
import { box, button, el } from "./dom.js";
import { ask, redraw, state, Unanswered } from "./server.js";
import { area, dialog, open } from "./dialog.js";

const label = (w) => ({
  move: `Move to ${w.node}`, clear: "Remove moves and bans", cleanup: "Clean up", start: "Start", stop: "Stop",
  unmanage: "Maintenance", manage: "End maintenance", standby: "Standby", online: "End standby", maintenance: "Maintenance", ready: "End maintenance",
  "hands-on": "End maintenance", rollback: "Roll back to this version", confirm: `Confirm that ${w.node} is off…`,
})[w.do];

// What the server has said of wishes, for one session and one version of the configuration, which has the roles.
let permitted = new Map(), permittedFor = "";

// deed is the button for a wish; nothing until it is known that the user's roles allow it.
export function deed(wish, { main, caution } = {}) {
  const key = JSON.stringify(wish), scope = state.token + state.picture.version;
  const cutOff = state.picture.nodes.some((n) => n.level === "old"); // such a node accepts no changes
  const survivor = state.picture.dc === state.picture.node; // of a pair: it can still clean up its own failures
  const worksApart = wish.do === "confirm" || (wish.do === "cleanup" && survivor);
  if (state.picture.read_only || state.silence || (cutOff && !worksApart)) return null;
  if (scope !== permittedFor) [permitted, permittedFor] = [new Map(), scope];
  if (!permitted.has(key)) {
    const answers = permitted.set(key, false);
    ask("POST", "/permitted", wish).then((yes) => { answers.set(key, yes); redraw(); }, () => setTimeout(() => answers.delete(key), 2000));
  }
  return permitted.get(key) && button(label(wish) + (caution ? ` (${caution})` : ""), { class: wish.do === "confirm" ? "grave" : main && "main", "data-wish": key, "data-key": key });
}

const sentences = (lines) => box("", lines.map((x) => el("p", {}, x.replace("( ", "(").replace(" )", ")").replaceAll("->", "→"))));
const cancel = () => button("Cancel", { "data-close": true });

function preview(wish) {
  open(label(wish) + "?", null, area("What would happen", ask("POST", "/preview", wish), (answer) => [
    el("pre", {}, answer.command), sentences(answer.lines),
    el("div", { class: "do" }, button("Do it", { class: "main", "data-act": JSON.stringify(wish) }), cancel())]));
}

// confirm asks whether a node is really off. A wrong answer destroys data, so a click is not enough.
function confirm(wish) {
  const name = wish.node;
  const yes = button(`${name} is off: start its resources elsewhere`, { class: "grave", "data-act": JSON.stringify(wish), disabled: true });
  const typed = el("input", { autocomplete: "off", autocapitalize: "none", spellcheck: "false" });
  typed.addEventListener("input", () => { yes.disabled = typed.value.trim() !== name; });
  open(`Is ${name} really off?`,
    (p) => p.nodes.find((n) => n.name === name)?.online && box("bad", el("b", {}, `${name} is still responding to the cluster, so it is not off.`)),
    box("bad", el("p", {}, el("b", {}, `If ${name} is still running, this can destroy data.`), ` The cluster will take your word for it, and immediately start the resources of ${name} elsewhere. ` +
      "Two machines may then write to the same disk or database.")),
    el("p", {}, "Confirm only if you have switched the machine off yourself, or if its BMC or PDU shows that it is off. A machine that does not respond may still be running, and merely cut off from the network."),
    area("Command", ask("POST", "/preview", wish), (answer) => el("pre", {}, answer.command)),
    el("label", { class: "field" }, `To confirm, type the node's name`, typed),
    el("div", { class: "do" }, yes, cancel()));
}

async function act(wish, pressed) {
  pressed.disabled = true;
  try {
    const answer = await ask("POST", "/act", wish);
    if (answer.lines.length === 0) dialog.close();
    else open("Done", null, sentences(answer.lines));
  } catch (e) {
    if (e instanceof Unanswered) open("No answer", null, box("warn", "This node did not answer. The change may or may not have been made: look at the history on another node."));
    else open("The action failed", null, box("bad", e.message));
  }
}

addEventListener("click", (e) => {
  const { wish, act: agreed } = e.target.dataset ?? {};
  if (agreed) act(JSON.parse(agreed), e.target);
  else if (wish) (JSON.parse(wish).do === "confirm" ? confirm : preview)(JSON.parse(wish));
});
