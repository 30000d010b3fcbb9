// This module has the buttons that change the cluster. Each appears only if the user's roles allow it, and shows a preview first.
import { box, button, el } from "./dom.js";
import { ask, redraw, state, Unanswered } from "./server.js";
import { area, dialog, open } from "./dialog.js";

const label = (w) => ({
  move: `Move to ${w.node}`, promote: `Promote on ${w.node}`, resume: "Manage again", clear: "Remove moves and bans", cleanup: "Clean up", start: "Start", stop: "Stop",
  unmanage: "Maintenance", manage: "End maintenance", standby: "Standby", online: "End standby", maintenance: "Maintenance", ready: "End maintenance",
  "hands-on": "End maintenance", rollback: "Roll back to this version", confirm: `Confirm that ${w.node} is off…`,
})[w.do];

// question is the title of an action's preview. It names the target, which the button leaves to its surroundings.
const question = (w) => ({
  move: `Move ${w.resource} to ${w.node}?`, promote: `Promote ${w.resource} on ${w.node}?`, clear: `Remove the moves and bans of ${w.resource}?`,
  cleanup: `Clean up ${w.resource}?`, start: `Start ${w.resource}?`, stop: `Stop ${w.resource}?`, resume: `Manage ${w.resource} again?`,
  unmanage: `Put ${w.resource} in maintenance?`, manage: `End the maintenance of ${w.resource}?`, standby: `Put ${w.node} in standby?`,
  online: `End the standby of ${w.node}?`, maintenance: `Put ${w.node} in maintenance?`, ready: `End the maintenance of ${w.node}?`,
  "hands-on": "End the maintenance of the cluster?", rollback: `Roll back to version ${w.version}?`,
})[w.do];

// permitted caches the answers of /permitted, for one session and one version of the configuration, which has the roles.
let permitted = new Map(), permittedFor = "";

// actionButton returns the button for a request, or nothing until the server has confirmed that the user may make it.
export function actionButton(request, { main, caution } = {}) {
  const key = JSON.stringify(request), scope = state.token + state.picture.version;
  const cutOff = state.picture.nodes.some((n) => n.level === "old"); // a node with a stale view of the others accepts no changes
  const survivor = state.picture.dc === state.picture.node; // a pair's machine that is cut off can still clean up, and stop what it runs
  const staysLocal = ["cleanup", "stop"].includes(request.do) || (["standby", "online"].includes(request.do) && request.node === state.picture.node);
  const allowedWhenCutOff = request.do === "confirm" || (staysLocal && survivor);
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

// confirmed is the preview in the open dialog. The server acts only if the action would still do just that.
let confirmed = "";

function drawPreview(request, answer) {
  confirmed = answer.preview ?? "";
  return [
    answer.outdated && box("warn", el("b", {}, "The cluster has changed, so nothing was done."), el("p", {}, "This is what would happen now.")),
    el("pre", {}, answer.command), answer.lines.length > 0 && sentences(answer.lines),
    request.do !== "confirm" && el("div", { class: "do" }, !answer.refused && button("Do it", { class: "main", "data-act": JSON.stringify(request) }), cancel())];
}

// previewArea shows a known answer, or else asks for one. It does not follow the cluster, so that nothing changes under the user's hand.
const previewArea = (request, known) => area("What would happen", () => known ?? ask("POST", "/preview", request), (answer) => drawPreview(request, answer), { once: true });

const preview = (request, known) => open(question(request), null, previewArea(request, known));

// confirm asks whether a node is really off. A wrong answer destroys data, so a click is not enough.
function confirm(request, known) {
  const name = request.node;
  const yes = button(`${name} is off: start its resources elsewhere`, { class: "grave", "data-act": JSON.stringify(request), disabled: true });
  const typed = el("input", { autocomplete: "off", autocapitalize: "none", spellcheck: "false" });
  typed.addEventListener("input", () => { yes.disabled = typed.value.trim() !== name; });
  open(`Is ${name} really off?`,
    (p) => p.nodes.find((n) => n.name === name)?.online && box("bad", el("b", {}, `${name} is still responding to the cluster, so it is not off.`)),
    box("bad", el("p", {}, el("b", {}, `If ${name} is still running, this can destroy data.`), ` The cluster will take your word for it, and immediately start the resources of ${name} elsewhere. ` +
      "Two machines may then write to the same disk or database.")),
    el("p", {}, "Confirm only if you have switched the machine off yourself, or if its BMC or PDU shows that it is off. A machine that does not respond may still be running, and merely cut off from the network."),
    previewArea(request, known),
    el("label", { class: "field" }, `To confirm, type the node's name`, typed),
    el("div", { class: "do" }, yes, cancel()));
}

function propose(request, known) {
  confirmed = ""; // until its preview has loaded, the user has seen nothing
  (request.do === "confirm" ? confirm : preview)(request, known);
}

async function act(request, pressed) {
  pressed.disabled = true;
  try {
    const answer = await ask("POST", "/act", { ...request, confirmed });
    if (answer.outdated) propose(request, answer);
    else if (answer.lines.length === 0) dialog.close();
    else open("Done", null, sentences(answer.lines));
  } catch (e) {
    if (e instanceof Unanswered) open("No answer", null, box("warn", "This node did not answer. The change may or may not have been made: look at the history on another node."));
    else open("The action failed", null, box("bad", e.message));
  }
}

addEventListener("click", (e) => {
  const { wish: request, act: agreed } = e.target.dataset ?? {};
  if (agreed) act(JSON.parse(agreed), e.target);
  else if (request) propose(JSON.parse(request));
});
