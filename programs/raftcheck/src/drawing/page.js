// Steps through the run that the page carries. Place 0 is before the first step.

const byId = (id) => document.getElementById(id);
const { title, explanation, states, rows } = JSON.parse(byId("data").textContent);
const slider = byId("place");
const violation = rows.find((row) => row.mark === "X");

const lines = rows.map(({ mark, number, action, servers }) => {
  const cells = [`${mark ?? ""}\u00a0${number}`, action, ...servers].map((text) => make("td", {}, text));
  return make("tr", { class: mark === "X" ? "violation" : "", click: () => show(number) }, ...cells);
});

function show(place) {
  if (place < 0 || place > rows.length) return;
  slider.value = place;
  byId("before").disabled = place === 0;
  byId("after").disabled = place === rows.length;
  byId("now").textContent =
    place === 0 ? "Before the first step" : `Step ${place} of ${rows.length}: ${rows[place - 1].action}`;
  drawLogs(byId("logs"), states[place], states[Math.max(place - 1, 0)]);
  lines.forEach((line, index) => {
    line.setAttribute("aria-current", index + 1 === place ? "step" : "false");
    line.classList.toggle("later", index >= place);
  });
  byId("run").scrollTop = (lines[place - 1]?.offsetTop ?? 0) - byId("run").clientHeight / 2;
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
byId("explanation").textContent = explanation;
byId("explanation").classList.toggle("broken", violation !== undefined);
slider.max = rows.length;
show(violation?.number ?? 0);
