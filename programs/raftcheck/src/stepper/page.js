"use strict";
// A run is {start, actions, at}: where it starts, the chosen actions, and the step that is shown. The
// server computes everything else from it. Undo goes back to the run before; moving along a run is no
// change of it. The address of the page holds the run, so it is a link to it.

const by = (id) => document.getElementById(id);

let configurations = [];
let scenarios = [];
/** The answers to questions of scenarios, by scenario and place. */
const answers = new Map();
/** The run that is shown, its view, and the run that was asked for last. */
let run = null;
let view = null;
let wanted = null;
const past = [];
const future = [];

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

function complain(error) {
  by("problem").textContent = error ? error.message : "";
  by("problem").hidden = !error;
}

/** Shows a run. If it is another one than before, undo goes back to that. */
async function show(next, { keep = false } = {}) {
  const asked = wanted = next;
  let found;
  try {
    found = await ask("/api/view", next);
  } catch (error) {
    if (asked !== wanted) return false;
    wanted = run;
    complain(error);
    return false;
  }
  if (asked !== wanted) return false;
  if (keep && run) {
    past.push(run);
    future.length = 0;
  }
  view = found;
  run = wanted = { ...next, at: view.at };
  complain(null);
  by("status").textContent = "";
  render();
  history.replaceState(null, "", link());
  return true;
}

function move(by_steps) {
  if (!wanted || wanted.at === null) return;
  goTo(wanted.at + by_steps);
}

function goTo(step) {
  const at = Math.min(Math.max(step, 0), view.steps.length);
  if (at !== wanted.at) show({ ...run, at });
}

function choose(action) {
  const kept = run.actions.slice(0, run.at - view.script);
  show({ ...run, actions: [...kept, action], at: null }, { keep: true });
}

async function travel(from, to) {
  const target = from.at(-1);
  if (!target) return;
  const here = run;
  if (await show(target)) {
    from.pop();
    to.push(here);
    renderBar();
  }
}

async function witness(property) {
  by("status").textContent = `Looking for a shortest run that reaches ${property.witness} ...`;
  const { start } = run;
  try {
    const { actions, because } = await ask("/api/witness", { start, property: property.name });
    if (!actions) {
      by("status").textContent = because;
    } else if (await show({ start, actions, at: null }, { keep: true })) {
      by("status").textContent = `A shortest run that reaches ${property.witness}.`;
      by("now").scrollIntoView({ block: "nearest" });
    }
  } catch (error) {
    by("status").textContent = "";
    complain(error);
  }
}

async function answer(scenario, question) {
  by("status").textContent = "Visiting every state that the question is about ...";
  try {
    answers.set(`${scenario} ${question}`, await ask("/api/answer", { scenario, question }));
    by("status").textContent = "";
    render();
  } catch (error) {
    by("status").textContent = "";
    complain(error);
  }
}

// The link.

function encode(value) {
  const bytes = new TextEncoder().encode(JSON.stringify(value));
  const text = bytes.reduce((all, byte) => all + String.fromCharCode(byte), "");
  return btoa(text).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

function decode(text) {
  const letters = atob(text.replaceAll("-", "+").replaceAll("_", "/"));
  return JSON.parse(new TextDecoder().decode(Uint8Array.from(letters, (c) => c.charCodeAt(0))));
}

function link() {
  const { start, actions, at, invariant } = run;
  const parts = new URLSearchParams();
  if (start.configuration !== undefined) parts.set("configuration", start.configuration);
  else if (start.scenario !== undefined) parts.set("scenario", start.scenario);
  else parts.set("trace", encode(start.trace));
  if (invariant) parts.set("invariant", invariant);
  if (actions.length > 0) parts.set("actions", encode(actions));
  if (at !== view.steps.length) parts.set("step", at);
  return `#${parts}`;
}

/** Returns the run of the link, or null if the address has none. */
function ofLink() {
  const parts = new URLSearchParams(location.hash.slice(1));
  const start = {};
  if (parts.has("configuration")) start.configuration = parts.get("configuration");
  else if (parts.has("scenario")) start.scenario = parts.get("scenario");
  else if (parts.has("trace")) start.trace = decode(parts.get("trace"));
  else return null;
  const step = Number(parts.get("step") ?? "all");
  const at = Number.isInteger(step) && step >= 0 ? step : null;
  return { start, actions: parts.has("actions") ? decode(parts.get("actions")) : [], at, invariant: parts.get("invariant") };
}

async function follow(otherwise) {
  let linked;
  try {
    linked = ofLink();
  } catch {
    linked = undefined;
  }
  if (linked && await show(linked, { keep: true })) return;
  const problem = by("problem").textContent;
  if (!run) await show({ start: otherwise, actions: [], at: null });
  if (linked === undefined) complain(new Error("The link is corrupt."));
  else if (linked) complain(new Error(`The link cannot be shown: ${problem}`));
}

// What is shown.

/** Appends a description, and marks the words that were not there before. */
function marked(target, before, after) {
  const old = spellNoOps(before).split(" ");
  spellNoOps(after).split(" ").forEach((word, place) => {
    if (place > 0) target.append(" ");
    const found = old.indexOf(word);
    if (found >= 0) old.splice(found, 1);
    target.append(found >= 0 ? word : make("mark", {}, word));
  });
  return target;
}

function renderBar() {
  by("place").max = view.steps.length;
  by("place").value = view.at;
  by("before").disabled = view.at === 0;
  by("after").disabled = view.at === view.steps.length;
  by("undo").disabled = past.length === 0;
  by("redo").disabled = future.length === 0;
  by("over").disabled = run.actions.length === 0;
  const step = view.steps[view.at - 1];
  by("now").textContent = step
    ? `Step ${view.at} of ${view.steps.length}: ${spellNoOps(step.action)}`
    : `Start, before ${view.steps.length === 0 ? "the first step" : `${view.steps.length} steps`}`;
}

function scenarioOfRun() {
  return scenarios.find((known) => known.name === run.start.scenario);
}

function aboutStart() {
  const config = configurations.find((known) => known.name === run.start.configuration);
  if (config) return `${config.about} ${config.network === "any" ? "Any network." : "Bounded network."}`;
  const scenario = scenarioOfRun();
  if (scenario) return `${scenario.about} Any network. Bounds: ${scenario.bounds}.`;
  return "A trace that was pasted or linked. Any network, and no bounds on what happens.";
}

function renderStart() {
  const { configuration, scenario } = run.start;
  const select = by("start");
  select.querySelector("[data-trace]").hidden = (configuration ?? scenario) !== undefined;
  if (configuration !== undefined) select.value = `configuration ${configuration}`;
  else select.value = scenario !== undefined ? `scenario ${scenario}` : "";
  by("about").textContent = aboutStart();
}

function renderQuestions() {
  const scenario = scenarioOfRun();
  by("questions").parentElement.hidden = !scenario;
  const { start } = run;
  const items = (scenario ? scenario.questions : []).map((text, place) => {
    const key = `question ${place}`;
    const found = answers.get(`${scenario.name} ${place}`);
    const button = (words, label, click) => make(
      "button", { type: "button", class: "small", "data-key": key, "aria-label": label, click }, words,
    );
    const state = make("span", { class: "group" });
    if (!found) {
      state.append(button("Answer", `Answer: ${text}`, () => answer(scenario.name, place)));
    } else {
      state.append(make("strong", {}, found.answer ?? "not answered within five seconds"));
      const runs = found.runs.map((actions, number) => {
        const words = found.runs.length > 1 ? `Run ${number + 1}` : "Show me";
        const click = () => show({ start, actions, at: null }, { keep: true });
        return button(words, `Show a run that decides: ${text}`, click);
      });
      state.append(...runs);
    }
    return make("li", {}, make("div", { class: "row" }, make("code", {}, text), state));
  });
  by("questions").replaceChildren(...items);
}

function choiceButton(possible, text, type) {
  const click = () => choose(possible.action);
  const [key, label] = [`choice ${possible.text}`, spellNoOps(possible.text)];
  return make("button", { type: "button", class: type, "data-key": key, "aria-label": label, click }, spellNoOps(text));
}

function serverColumn(name) {
  const own = view.possible.filter((possible) => possible.server === name);
  const choices = own.map((possible) => {
    const text = possible.text.startsWith(`${name} `) ? possible.text.slice(name.length + 1) : possible.text;
    return make("li", {}, choiceButton(possible, text, "choice"));
  });
  const list = choices.length > 0
    ? make("ul", { "aria-label": `What ${name} can do` }, ...choices)
    : make("p", { class: "quiet" }, "Nothing, within the bounds.");
  return make("section", { class: "column", "aria-label": name }, make("h4", {}, name), list);
}

function networkColumn() {
  const items = view.messages.map(({ text, copies }) => {
    const about = view.possible.filter((possible) => !possible.server && possible.message === text);
    const buttons = about.map((possible) => {
      const verb = possible.text.startsWith("lost") ? "lose" : "repeat";
      return choiceButton(possible, verb, "small");
    });
    const words = make("span", { class: "message" }, spellNoOps(copies > 1 ? `${text} (${copies} times)` : text));
    return make("li", { class: "row" }, words, make("span", { class: "group" }, ...buttons));
  });
  const committed = view.committed_entries.map((entry) => {
    return make("span", { class: `entry term-${entry.colour}` }, ...entryWords(entry));
  });
  const note = view.messages.length === 0 ? [make("p", { class: "quiet" }, "No messages.")] : [];
  return make(
    "section", { class: "column", "aria-label": "network" },
    make("h4", {}, "network"), ...note,
    make("ul", { "aria-label": "Messages on the network" }, ...items),
    make("p", {}, committed.length > 0 ? "Committed, from index 1 on:" : "Nothing is committed."),
    make("div", { class: "logs row-of-entries" }, ...committed),
  );
}

function renderColumns() {
  const violated = view.queries.filter((query) => query.kind !== "reachable" && query.decided_at === view.at);
  drawLogs(by("logs"), view.states, view.states_before, violated.flatMap((query) => query.entries));
  by("columns").replaceChildren(...view.servers.map((name) => serverColumn(name)), networkColumn());
  if (view.at < view.script) {
    by("status").textContent = `The script has ${view.script} steps; you choose the steps after it.`;
  } else if (view.possible.length === 0) {
    by("status").textContent = "Nothing more is possible within the bounds.";
  }
}

function runRow(number) {
  const step = view.steps[number - 1];
  const servers = step ? step.servers : view.start;
  const before = number > 1 ? view.steps[number - 2].servers : view.start;
  const cells = servers.map((now, place) => {
    const cell = make("td", {});
    if (!step) cell.append(spellNoOps(now));
    else if (now !== before[place]) marked(cell, before[place], now);
    return cell;
  });
  const violates = step?.broken.length > 0
    || view.queries.some((query) => query.kind !== "reachable" && query.decided_at === number);
  const classes = [number > view.at ? "later" : "", violates ? "violation" : ""];
  const current = number === view.at ? "step" : undefined;
  const label = step ? `Go to step ${number}` : "Go to the start";
  const button = { type: "button", class: "plain", "data-key": `step ${number}`, "aria-label": label };
  return make(
    "tr", { class: classes.join(" ").trim() || undefined, "aria-current": current, click: () => goTo(number) },
    make("td", {}, make("button", button, String(number))), make("td", {}, step ? spellNoOps(step.action) : "start"), ...cells,
  );
}

function renderRun() {
  const head = ["step", "action", ...view.servers].map((name) => make("th", { scope: "col" }, name));
  const rows = [...Array(view.steps.length + 1).keys()].map(runRow);
  const table = make("table", {}, make("thead", {}, make("tr", {}, ...head)), make("tbody", {}, ...rows));
  const box = by("run");
  box.replaceChildren(table);
  by("run-note").textContent = "Each row shows the servers that the step changed."
    + (view.script > 0 ? ` Steps 1 to ${view.script} are the script.` : "");
  // Only the box scrolls, not the page.
  const row = rows[view.at];
  box.scrollTop = row.offsetTop - box.clientHeight / 2;
}

function renderRules() {
  const step = view.steps[view.at - 1];
  const items = (step ? step.rules : []).map(({ name, answer, sentence, source }) => make(
    "li", {},
    make("div", { class: "row" }, make("code", {}, name), make("strong", {}, answer)),
    make("p", { class: "quiet" }, `${sentence} (${source})`),
  ));
  by("rules").replaceChildren(...(items.length > 0 ? items : [make("li", { class: "quiet" }, "None.")]));
}

function propertyState(property) {
  const { broken_at: broken, witnessed_at: witnessed } = property;
  const key = `property ${property.name}`;
  const go = (step, words, type) => make(
    "button", { type: "button", class: `small ${type}`, "data-key": key, click: () => goTo(step) }, words,
  );
  if (broken) return go(broken, `violated at step ${broken}`, "bad");
  if (witnessed) return go(witnessed, `holds, tested at step ${witnessed}`, "good");
  if (run.start.configuration === undefined) return make("span", { class: "quiet" }, "not tested yet");
  const label = `Show me a run that tests ${property.name}`;
  const show = { type: "button", class: "small", "data-key": key, "aria-label": label, click: () => witness(property) };
  return make("span", { class: "group" }, make("span", { class: "quiet" }, "not tested yet"), make("button", show, "Show me"));
}

function renderProperties() {
  const items = view.properties.map((property) => make(
    "li", {},
    make("div", { class: "row" }, make("code", {}, property.name), propertyState(property)),
    make("p", { class: "quiet" }, property.sentence),
    make("p", { class: "quiet" }, "Tested by: ", make("code", {}, property.witness)),
  ));
  by("properties").replaceChildren(...items);
}

function renderQueries() {
  by("queries").parentElement.hidden = view.queries.length === 0;
  const items = view.queries.map(({ kind, text, decided_at: step, values }, place) => {
    const [decided, open, type] = kind !== "reachable" ? ["violated", "holds so far", "bad"] : ["reached", "not reached yet", "good"];
    const button = { type: "button", class: `small ${type}`, "data-key": `query ${place}`, click: () => goTo(step) };
    const state = step === null ? make("span", { class: "quiet" }, open) : make("button", button, `${decided} at step ${step}`);
    const row = make("div", { class: "row" }, make("code", {}, text), state);
    return make("li", {}, row, make("p", { class: "quiet" }, spellNoOps(values.join(", "))));
  });
  by("queries").replaceChildren(...items);
}

function render() {
  const active = document.activeElement;
  const key = active && active.dataset ? active.dataset.key : undefined;
  const scroll = [by("diagram").scrollTop, by("diagram").scrollLeft];
  renderBar();
  renderStart();
  renderColumns();
  renderRun();
  renderRules();
  renderQuestions();
  renderQueries();
  renderProperties();
  by("diagram").innerHTML = view.svg;
  by("diagram").scrollTo(scroll[1], scroll[0]);
  // Whoever uses the keyboard goes on where they were, or with the actions.
  if (key !== undefined) {
    const same = [...document.querySelectorAll("[data-key]")].find((element) => element.dataset.key === key);
    (same ?? by("columns")).focus({ preventScroll: true });
  } else if (active && active.disabled) {
    by("now").focus({ preventScroll: true });
  }
}

// The dialog.

async function openTrace(event) {
  event.preventDefault();
  const wrong = by("wrong");
  try {
    const { start, actions, invariant } = await ask("/api/trace", { text: by("text").value });
    by("dialog").close();
    await show({ start, actions, at: null, invariant }, { keep: true });
  } catch (error) {
    wrong.textContent = error.message;
    wrong.hidden = false;
  }
}

async function copyLink() {
  try {
    await navigator.clipboard.writeText(location.href);
    by("status").textContent = "Link copied. It contains the whole run.";
  } catch {
    by("status").textContent = "The address of this page is the link. It contains the whole run.";
  }
}

function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || by("dialog").open || !run) return;
  if (event.target.closest("select, textarea")) return;
  const keys = {
    j: () => move(1), k: () => move(-1), u: () => travel(past, future), r: () => travel(future, past),
  };
  if (keys[event.key]) keys[event.key]();
}

async function begin() {
  let first;
  try {
    ({ configurations, scenarios, start: first } = await ask("/api/starts"));
  } catch (error) {
    complain(error);
    return;
  }
  const options = (kind, all) => make(
    "optgroup", { label: `${kind}s` }, ...all.map(({ name }) => make("option", { value: `${kind} ${name}` }, name)),
  );
  by("start").append(
    options("configuration", configurations), options("scenario", scenarios),
    make("option", { value: "", "data-trace": "", hidden: "" }, "a trace"),
  );
  by("start").addEventListener("change", (event) => {
    if (event.target.value === "") return;
    const [kind, ...name] = event.target.value.split(" ");
    show({ start: { [kind]: name.join(" ") }, actions: [], at: null }, { keep: true });
  });
  by("before").addEventListener("click", () => move(-1));
  by("after").addEventListener("click", () => move(1));
  by("place").addEventListener("input", (event) => goTo(Number(event.target.value)));
  by("undo").addEventListener("click", () => travel(past, future));
  by("redo").addEventListener("click", () => travel(future, past));
  by("over").addEventListener("click", () => {
    show({ ...run, actions: [], at: null }, { keep: true });
  });
  by("paste").addEventListener("click", () => {
    by("wrong").hidden = true;
    by("dialog").showModal();
  });
  by("cancel").addEventListener("click", () => by("dialog").close());
  by("form").addEventListener("submit", openTrace);
  by("link").addEventListener("click", copyLink);
  addEventListener("keydown", onKey);
  addEventListener("hashchange", () => follow(first));
  await follow(first);
}

begin();
