// This module has the buttons that change the cluster. Each appears only if the user's roles allow it, and shows a preview first.
import { box, button, el } from "./dom.js";
import { ask, redraw, state, Unanswered } from "./server.js";
import { area, dialog, open } from "./dialog.js";

const label = (w) => ({
  move: `Move to ${w.node}`, clear: "Remove moves and bans", cleanup: "Clean up", start: "Start", stop: "Stop",
  unmanage: "Maintenance", manage: "End maintenance", standby: "Standby", online: "End standby", maintenance: "Maintenance", ready: "End maintenance",
  "hands-on": "End maintenance", rollback: "Roll back to this version", confirm: `Confirm that ${w.node} is off…`,
})[w.do];

// permitted caches the answers of /permitted, for one session and one version of the configuration, which has the roles.
let permitted = new Map(), permittedFor = "";

// actionButton returns the button for a request, or nothing until the server has confirmed that the user may make it.
export function actionButton(request, { main, caution } = {}) {
  const key = JSON.stringify(request), scope = state.token + state.picture.version;
  const cutOff = state.picture.nodes.some((n) => n.level === "old"); // a node with a stale view of the others accepts no changes
  const survivor = state.picture.dc === state.picture.node; // a cut-off node that is still the DC can clean up its own failures
  const allowedWhenCutOff = request.do === "confirm" || (request.do === "cleanup" && survivor);
  if (state.picture.read_only || state.silence || (cutOff && !allowedWhenCutOff)) return null;
  if (scope !== permittedFor) [permitted, permittedFor] = [new Map(), scope];
  if (!permitted.has(key)) {
    const answers = permitted.set(key, false);
    ask("POST", "/permitted", request).then((yes) => { answers.set(key, yes); redraw(); }, () => setTimeout(() => answers.delete(key), 2000));
  }
  return permitted.get(key) && button(label(request) + (caution ? ` (${caution})` : ""), { class: request.do === "confirm" ? "grave" : main && "main", "data-wish": key, "data-key": key });
}

const sentences = (lines) => box("", lines.map((x) => el("p", {}, x.replace("( ", "(").replace(" )", ")").replaceAll("->", "→"))));
const cancel = () => button("Cancel", { "data-close": true });

function preview(request) {
  open(label(request) + "?", null, area("What would happen", ask("POST", "/preview", request), (answer) => [
    el("pre", {}, answer.command), sentences(answer.lines),
    el("div", { class: "do" }, button("Do it", { class: "main", "data-act": JSON.stringify(request) }), cancel())]));
}

// confirm asks whether a node is really off. A wrong answer destroys data, so a click is not enough.
function confirm(request) {
  const name = request.node;
  const yes = button(`${name} is off: start its resources elsewhere`, { class: "grave", "data-act": JSON.stringify(request), disabled: true });
  const typed = el("input", { autocomplete: "off", autocapitalize: "none", spellcheck: "false" });
  typed.addEventListener("input", () => { yes.disabled = typed.value.trim() !== name; });
  open(`Is ${name} really off?`,
    (p) => p.nodes.find((n) => n.name === name)?.online && box("bad", el("b", {}, `${name} is still responding to the cluster, so it is not off.`)),
    box("bad", el("p", {}, el("b", {}, `If ${name} is still running, this can destroy data.`), ` The cluster will take your word for it, and immediately start the resources of ${name} elsewhere. ` +
      "Two machines may then write to the same disk or database.")),
    el("p", {}, "Confirm only if you have switched the machine off yourself, or if its BMC or PDU shows that it is off. A machine that does not respond may still be running, and merely cut off from the network."),
    area("Command", ask("POST", "/preview", request), (answer) => el("pre", {}, answer.command)),
    el("label", { class: "field" }, `To confirm, type the node's name`, typed),
    el("div", { class: "do" }, yes, cancel()));
}

async function act(request, pressed) {
  pressed.disabled = true;
  try {
    const answer = await ask("POST", "/act", request);
    if (answer.lines.length === 0) dialog.close();
    else open("Done", null, sentences(answer.lines));
  } catch (e) {
    if (e instanceof Unanswered) open("No answer", null, box("warn", "This node did not answer. The change may or may not have been made: look at the history on another node."));
    else open("The action failed", null, box("bad", e.message));
  }
}

addEventListener("click", (e) => {
  const { wish: request, act: agreed } = e.target.dataset ?? {};
  if (agreed) act(JSON.parse(agreed), e.target);
  else if (request) (JSON.parse(request).do === "confirm" ? confirm : preview)(JSON.parse(request));
});
