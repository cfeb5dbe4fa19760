// Shows a run that `Drawing::data` has described, and moves along it. Step 0 is before the first step.

const byId = (id) => document.getElementById(id);

/** The run, and the step that is shown. */
let shown = null;
let at = 0;

/** The stepper replaces these, to add its controls. */
const hooks = { afterMove: () => {}, offerWitness: () => [] };

/** Shows a run at a step: by default at its violation, or else at its end. */
function showRun(run, step) {
  shown = run;
  byId("about").textContent = run.title;
  byId("headline").textContent = run.verdict;
  byId("explanation").textContent = spellNoOps(run.explanation);
  byId("verdict").className = run.is_violated ? "broken" : "";
  byId("place").max = run.rows.length;
  byId("diagram").innerHTML = run.picture;
  drawTable();
  if (run.details) drawProperties();
  goTo(step ?? violatingStep() ?? run.rows.length);
}

function violatingStep() {
  return shown.rows.find((row) => row.mark === "X")?.number;
}

function goTo(step) {
  const { states, rows, details } = shown;
  at = Math.min(Math.max(step, 0), rows.length);
  const before = Math.max(at - 1, 0);
  byId("place").value = at;
  byId("before").disabled = at === 0;
  byId("after").disabled = at === rows.length;
  const words = () => details?.steps[at - 1].words ?? spellNoOps(rows[at - 1].action);
  const remark = { X: " (the violation)", ">": " (leads to the violation)", "|": " (repeats for ever)" }[rows[at - 1]?.mark];
  byId("now").textContent = at === 0 ? "Before the first step" : `Step ${at} of ${rows.length}${remark ?? ""}. ${words()}`;
  drawLogs(byId("logs"), states[at], states[before], at === (violatingStep() ?? 0) ? shown.violating : []);
  if (details) {
    drawMessages(details.messages[at], details.messages[before]);
    drawRules(details.steps[at - 1]?.rules ?? []);
  }
  const lines = [...byId("run").querySelectorAll("tbody tr")];
  lines.forEach((line, index) => {
    line.setAttribute("aria-current", index + 1 === at ? "step" : "false");
    line.classList.toggle("later", index >= at);
  });
  // Only the box scrolls, not the page.
  byId("run").scrollTop = (lines[at - 1]?.offsetTop ?? 0) - byId("run").clientHeight / 2;
  hooks.afterMove();
}

/** Goes to a step from a control below the first screen, and brings the servers into view. */
function jumpTo(step) {
  goTo(step);
  scrollTo(0, 0);
}

function drawTable() {
  const lines = shown.rows.map(({ mark, number, action, servers }) => {
    const cells = [`${mark ?? ""}\u00a0${number}`, action, ...servers].map((text) => make("td", {}, spellNoOps(text)));
    return make("tr", { class: { X: "violation", ">": "cause", "|": "loop" }[mark] ?? "", click: () => goTo(number) }, ...cells);
  });
  const names = ["step", "action", ...shown.states[0].map((server) => server.name)];
  const head = make("tr", {}, ...names.map((name) => make("th", { scope: "col" }, name)));
  byId("run").replaceChildren(make("table", {}, make("thead", {}, head), make("tbody", {}, ...lines)));
}

/** Fills a list, and shows its section. */
function fill(id, items) {
  byId(id).replaceChildren(...(items.length > 0 ? items : [make("li", { class: "quiet" }, "None.")]));
  byId(id).parentElement.hidden = false;
}

function drawMessages(now, before) {
  fill("messages", now.map(({ words, copies }) => {
    const text = highlight(copies > 1 ? `${words} (${copies} copies)` : words, !before.some((old) => old.words === words));
    return make("li", { class: "message" }, make("span", {}, text));
  }));
}

function drawRules(rules) {
  fill("rules", rules.map(({ name, answer, sentence, source }) => make(
    "li", {},
    make("div", { class: "row" }, make("code", {}, name), make("strong", {}, answer)),
    make("p", { class: "quiet" }, `${sentence} (${source})`),
  )));
}

function drawProperties() {
  const go = (step, words, type) => make("button", { type: "button", class: `small ${type}`, click: () => jumpTo(step) }, words);
  const state = (property) => {
    const { is_left_out: isLeftOut, violated_at: violated, at_risk_at: atRisk } = property;
    if (isLeftOut) return make("span", { class: "quiet" }, "left out");
    if (violated) return go(violated, `violated at step ${violated}`, "bad");
    if (atRisk) return go(atRisk, `holds; at risk at step ${atRisk}`, "good");
    return make("span", { class: "group" }, make("span", { class: "quiet" }, "never at risk"), ...hooks.offerWitness(property));
  };
  fill("properties", shown.details.properties.map((property) => make(
    "li", {},
    make("div", { class: "row" }, make("strong", {}, property.title), state(property)),
    make("p", { class: "quiet" }, property.sentence),
  )));
}

/** What the keys do. The stepper adds its own. */
const keys = { j: () => goTo(at + 1), k: () => goTo(at - 1) };

byId("before").addEventListener("click", keys.k);
byId("after").addEventListener("click", keys.j);
byId("place").addEventListener("input", ({ target }) => goTo(target.valueAsNumber));
addEventListener("keydown", ({ key, ctrlKey, metaKey, altKey, target }) => {
  if (shown && !ctrlKey && !metaKey && !altKey && !target.closest("select, dialog")) keys[key]?.();
});
