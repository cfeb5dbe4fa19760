// Lets the user build the run that the page shows. A run is {start, subject, actions}, as `stepper/run.rs` describes it. The
// server keeps nothing, and the address of the page holds the whole run, so it is a link to it.

/** The starts to choose from, and the server's answer for the run that is shown. */
let starts = [];
let current = null;
/** Runs with their steps, for undo and redo. */
const past = [];
const future = [];
/** The answers to questions, by the text of their scenario and their place. */
const answers = new Map();
/** Whether a run is being loaded. The buttons that are still visible belong to the one before it. */
let isLoading = false;

async function ask(path, body) {
  let answer;
  try {
    answer = await fetch(path, body && { method: "POST", body: JSON.stringify(body) });
  } catch {
    throw new Error("The server is not responding. Is raftcheck step-through still running?");
  }
  const value = await answer.json();
  if (!answer.ok) throw new Error(value.error);
  return value;
}

/** Shows a text at the bottom of the window, wherever the page is scrolled to. Without a text, it hides the last one. */
function notify(text, isError = false) {
  byId("notice").textContent = text ?? "";
  byId("notice").hidden = !text;
  byId("notice").className = isError ? "broken" : "";
}

/** Makes an event handler whose errors are shown. */
function guarded(handler) {
  return async (event) => {
    try {
      await handler(event);
    } catch (error) {
      notify(error.message, true);
    }
  };
}

/** Shows a run at a step, and puts the one before it on a stack. */
async function load(run, step, stack = past) {
  isLoading = true;
  const answer = await ask("/api/run", run).finally(() => { isLoading = false; });
  if (current) stack.push({ run: current.run, step: at });
  current = answer;
  notify();
  byId("undo").disabled = past.length === 0;
  byId("start").value = starts.findIndex((it) => JSON.stringify(it.run.start) === JSON.stringify(answer.run.start));
  drawQueries();
  showRun(answer.page, step);
}

/** Shows a run that the user has asked for. It ends what redo would bring back. */
async function begin(run, step) {
  await load(run, step);
  future.length = 0;
  byId("redo").disabled = true;
}

async function travel(from, to) {
  if (from.length === 0 || isLoading) return;
  await load(from.at(-1).run, from.at(-1).step, to);
  from.pop();
  byId("undo").disabled = past.length === 0;
  byId("redo").disabled = future.length === 0;
}

/** Returns the run with other actions. It is no longer the lasso that its subject may claim. */
function withActions(actions) {
  return { ...current.run, subject: { ...current.run.subject, lasso: undefined }, actions };
}

// What can happen next.

function choiceButton({ action, label, words, obstacle }, before) {
  const click = guarded(async ({ detail }) => {
    // The second click of a double click may hit a button that has just moved under the pointer.
    if (detail > 1 || isLoading) return;
    if (obstacle) notify(obstacle);
    else await begin(withActions([...before, action]), before.length + 1);
  });
  const refusal = obstacle ? { "aria-disabled": "true", title: obstacle } : {};
  return make("button", { type: "button", class: "small", "aria-label": words, click, ...refusal }, label);
}

async function offerChoices() {
  const [run, step] = [current.run, at];
  const focus = document.activeElement?.closest("#actions button, #network button")?.ariaLabel ?? focusBeforeMove;
  byId("actions").inert = true;
  const before = run.actions.slice(0, step);
  const [choices, address] = await Promise.all([ask("/api/choices", withActions(before)), link(run, step)]);
  if (run !== current.run || step !== at) return;
  history.replaceState(null, "", address);
  const buttons = (wanted) => make("span", { class: "group" }, ...choices.filter(wanted).map((it) => choiceButton(it, before)));
  const servers = shown.states[step].map(({ name }) => {
    return make("div", { class: "server" }, make("strong", {}, name), buttons((it) => it.server === name));
  });
  byId("actions").replaceChildren(make("h3", {}, "What a server can do"), ...servers);
  Object.assign(byId("actions"), { hidden: false, inert: false });
  byId("messages").querySelectorAll(".message").forEach((item, place) => {
    item.replaceChildren(item.firstChild, buttons((it) => it.message === place));
  });
  // Whoever uses the keyboard goes on at the same button, or in front of the messages.
  const same = [...document.querySelectorAll(".state button")].find((it) => it.ariaLabel === focus);
  if (focus) (same ?? byId("network")).focus({ preventScroll: true });
  focusBeforeMove = null;
}

/** The label of the action that was chosen last. A message's button is gone before the next choices arrive. */
let focusBeforeMove = null;
document.querySelector(".state").addEventListener("click", ({ target }) => { focusBeforeMove = target.closest("button")?.ariaLabel; });

hooks.afterMove = guarded(offerChoices);

// Searches.

function searchButton(label, words, search) {
  return make("button", { type: "button", class: "small", "aria-label": words, click: guarded(search) }, label);
}

async function showFound(actions, text) {
  await begin(withActions(actions));
  scrollTo(0, 0);
  notify(text);
}

hooks.offerWitness = ({ name, title }) => {
  const search = async () => {
    notify(`Searching for a shortest run that puts ${title} at risk ...`);
    const { actions, because } = await ask("/api/witness", { start: current.run.start, property: name });
    if (actions) await showFound(actions, `This is a shortest run that puts ${title} at risk.`);
    else notify(because);
  };
  return current.run.start.configuration ? [searchButton("Show me", `Show me a run that puts ${title} at risk`, search)] : [];
};

function questionState(text, question) {
  const { start } = current.run;
  const key = `${question} ${start.scenario.text}`;
  const found = answers.get(key);
  const search = async () => {
    notify("Visiting every state that the question is about ...");
    answers.set(key, await ask("/api/answer", { start, question }));
    notify();
    drawQueries();
  };
  if (!found) return [searchButton("Answer", `Answer: ${text}`, search)];
  const runs = found.runs.map((actions, number) => searchButton(
    found.runs.length > 1 ? `Run ${number + 1}` : "Show me", `Show a run that decides: ${text}`,
    () => showFound(actions, `This run decides: ${text}.`),
  ));
  return [make("strong", {}, found.answer ?? "not answered within five seconds"), ...runs];
}

function queryState({ kind, decided_at: step }) {
  const [decided, open, type] = kind === "reachable" ? ["reached", "not reached yet", "good"] : ["violated", "holds so far", "bad"];
  if (step === null) return [make("span", { class: "quiet" }, open)];
  return [make("button", { type: "button", class: `small ${type}`, click: () => jumpTo(step) }, `${decided} at step ${step}`)];
}

/** Lists the queries of a configuration or trace, and the questions of a scenario. */
function drawQueries() {
  const item = (text, state) => make("li", { class: "row" }, make("code", {}, text), make("span", { class: "group" }, ...state));
  const items = [
    ...current.queries.map((query) => item(query.text, queryState(query))),
    ...current.questions.map((text, place) => item(text, questionState(text, place))),
  ];
  fill("queries", items);
  byId("queries").parentElement.hidden = items.length === 0;
}

// Links and files.

async function through(stream, bytes) {
  return new Response(new Blob([bytes]).stream().pipeThrough(stream)).bytes();
}

async function link(run, step) {
  const packed = await through(new CompressionStream("deflate"), JSON.stringify(run));
  return `#${new URLSearchParams({ step, run: packed.toBase64({ alphabet: "base64url", omitPadding: true }) })}`;
}

async function followLink() {
  const parts = new URLSearchParams(location.hash.slice(1));
  let run;
  try {
    const packed = Uint8Array.fromBase64(parts.get("run"), { alphabet: "base64url" });
    run = JSON.parse(new TextDecoder().decode(await through(new DecompressionStream("deflate"), packed)));
  } catch {
    throw new Error("The link is incomplete, or of an earlier release. This is not its run.");
  }
  await begin(run, Number.parseInt(parts.get("step"), 10) >= 0 ? Number.parseInt(parts.get("step"), 10) : undefined)
    .catch((error) => { throw new Error(`The link cannot be shown: ${error.message}`); });
}

async function copyLink() {
  const address = new URL(await link(current.run, at), location.href).href;
  const isCopied = await navigator.clipboard?.writeText(address).then(() => true, () => false);
  notify(`${isCopied ? "Link copied." : "The address of this page is the link."} It holds the whole run.`);
}

function save() {
  if (!current.trace) throw new Error("A trace begins with empty disks, and this scenario does not. Copy the link instead.");
  const address = URL.createObjectURL(new Blob([current.trace]));
  make("a", { href: address, download: "run.jsonl" }).click();
  URL.revokeObjectURL(address);
  notify("Saved. To replay it: raftcheck replay run.jsonl");
}

/** Unlike `File.text`, a reader follows a byte order mark. */
function openFile({ target }) {
  const [reader, file] = [new FileReader(), target.files[0]];
  reader.addEventListener("load", () => openText(file.name, reader.result));
  reader.readAsText(file);
  target.value = "";
}

async function openText(name, text) {
  try {
    await begin(await ask("/api/open", { name, text }));
    byId("dialog").close();
  } catch (error) {
    byId("wrong").textContent = error.message;
    byId("wrong").hidden = false;
  }
}

async function setUp() {
  const queries = make("ul", { id: "queries", class: "list" });
  byId("side").prepend(make("section", { hidden: "" }, make("h2", {}, "Queries and questions"), queries));
  byId("redo").disabled = true;
  Object.assign(keys, { u: guarded(() => travel(past, future)), r: guarded(() => travel(future, past)) });
  const handlers = [
    ["start", "change", ({ target }) => begin(starts[target.value].run)],
    ["undo", "click", keys.u],
    ["redo", "click", keys.r],
    ["over", "click", () => begin(withActions(current.run.actions.slice(0, current.script)))],
    ["open", "click", () => { byId("wrong").hidden = true; byId("dialog").showModal(); }],
    ["cancel", "click", () => byId("dialog").close()],
    ["form", "submit", (event) => { event.preventDefault(); return openText("pasted", byId("text").value); }],
    ["file", "change", openFile],
    ["save", "click", save],
    ["link", "click", copyLink],
  ];
  for (const [id, type, handler] of handlers) byId(id).addEventListener(type, guarded(handler));
  addEventListener("hashchange", guarded(followLink));
  starts = await ask("/api/starts");
  byId("start").append(...starts.map(({ label }, place) => make("option", { value: place }, label)));
  byId("start").append(make("option", { value: -1, hidden: "" }, "a file or a link"));
  try {
    if (location.hash) await followLink();
  } finally {
    if (!current) await begin(starts[0].run);
  }
}

guarded(setUp)();
