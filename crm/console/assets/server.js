// This module holds the state that the server has sent, and makes requests to it.

// state is the latest data from the server. picture is the cluster's overview (Overview in overview.go), skew is how far the
// server's clock is ahead in milliseconds, index is its position in the Raft log, and token is the session's CSRF token. silence
// is null while the server responds, and otherwise {since, why, refused}.
export const state = { picture: null, skew: 0, index: 0, token: "", silence: null };

// clusterVersion changes with every commit. A node's local problems cause no commit, so while there is one it changes every 2 s.
export const clusterVersion = () => [state.index, state.picture?.problems.some((x) => x.seen_by) && Math.floor(Date.now() / 2000)].join();

// redraw makes every visible part of the page draw itself again.
export const redraw = () => dispatchEvent(new Event("redraw"));

// requestTimeout is a little more than the server's own write timeout, in milliseconds.
const requestTimeout = 65000;

export class Unanswered extends Error {}

// ask sends a JSON request. It throws Unanswered without a response, and an Error with the server's message for a refusal.
export async function ask(method, path, body, within = requestTimeout) {
  const answer = await fetch(path, {
    method,
    headers: { "Content-Type": "application/json", "X-Systole-Token": state.token },
    body: body === undefined ? undefined : JSON.stringify(body),
    signal: AbortSignal.timeout(within),
  }).catch(() => { throw new Unanswered("This node is not responding."); });
  const out = await answer.json();
  if (answer.status === 401 && path !== "/session") dispatchEvent(new Event("signed-out"));
  if (!answer.ok) throw new Error(out.error);
  return out;
}
