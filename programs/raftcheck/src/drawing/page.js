// Steps through the run that the page carries. Place 0 is before the first step.

const byId = (id) => document.getElementById(id);
const { title, explanation, states, violating, messages, rows } = JSON.parse(byId("data").textContent);
const slider = byId("place");
const violation = rows.find((row) => row.mark === "X");

const lines = rows.map(({ mark, number, action, servers }) => {
  const cells = [`${mark ?? ""}\u00a0${number}`, action, ...servers].map((text) => make("td", {}, spellNoOps(text)));
  return make("tr", { class: { X: "violation", "|": "loop" }[mark] ?? "", click: () => show(number) }, ...cells);
});

function show(place) {
  if (place < 0 || place > rows.length) return;
  slider.value = place;
  byId("before").disabled = place === 0;
  byId("after").disabled = place === rows.length;
  byId("now").textContent =
    place === 0 ? "Before the first step" : `Step ${place} of ${rows.length}: ${spellNoOps(rows[place - 1].action)}`;
  drawLogs(byId("logs"), states[place], states[Math.max(place - 1, 0)], place === rows.length ? violating : []);
  if (messages) showMessages(messages[place], messages[Math.max(place - 1, 0)]);
  lines.forEach((line, index) => {
    line.setAttribute("aria-current", index + 1 === place ? "step" : "false");
    line.classList.toggle("later", index >= place);
  });
  byId("run").scrollTop = (lines[place - 1]?.offsetTop ?? 0) - byId("run").clientHeight / 2;
}

function showMessages(now, before) {
  const items = now.map(([text, copies]) => {
    const words = spellNoOps(copies > 1 ? `${text} (${copies} times)` : text);
    return make("li", { class: "message" }, highlight(words, !before.some(([old]) => old === text)));
  });
  byId("messages").replaceChildren(...(items.length > 0 ? items : [make("li", { class: "quiet" }, "None.")]));
  byId("messages").parentElement.hidden = false;
}

const move = (steps) => show(slider.valueAsNumber + steps);
byId("before").addEventListener("click", () => move(-1));
byId("after").addEventListener("click", () => move(1));
slider.addEventListener("input", () => move(0));
document.addEventListener("keydown", ({ key, ctrlKey, metaKey, altKey }) => {
  const steps = { j: 1, k: -1 }[key];
  if (steps && !ctrlKey && !metaKey && !altKey) move(steps);
});

const names = ["step", "action", ...states[0].map((server) => server.name)];
const head = make("tr", {}, ...names.map((name) => make("th", { scope: "col" }, name)));
byId("run").append(make("table", {}, make("thead", {}, head), make("tbody", {}, ...lines)));
byId("title").textContent = title || document.title;
byId("explanation").textContent = spellNoOps(explanation);
byId("explanation").classList.toggle("broken", violation !== undefined);
slider.max = rows.length;
show(violation?.number ?? 0);
