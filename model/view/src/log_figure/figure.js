"use strict";
// Draws the logs of servers like Figures 6 to 8 of the paper: a row of boxes for each server, under one
// row of indexes. A server is what `ServerState` of raft-checker says.

/** Makes an element. Children are elements and texts. */
function make(name, attributes, ...children) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (key === "click") element.addEventListener("click", value);
    else if (value !== undefined) element.setAttribute(key, value);
  }
  element.append(...children);
  return element;
}

/** Writes out the no-op entries in a text of the run notation, where `-1` would be read as a number. */
function spellNoOps(text) {
  const inLog = (log) => log.replace(/(?<=[[\s])-(\d+)(?=[\]\s])/g, "no-op@$1");
  return text.replace(/\[[^\]]*\]/g, inLog).replace(/(=\s+)-(\d+)\b/g, "$1no-op@$2");
}

/** Shows the servers in the element, and marks what they were not before and the places that violate an invariant. */
function drawLogs(element, servers, before, violating = []) {
  if (!element.firstChild) element.append(...emptyFigure());
  const [box, legend, text] = element.children;
  // What every server has replaced by a snapshot takes one column.
  const first = Math.max(Math.min(...servers.map((server) => server.snapshot.index)), 1);
  const longest = Math.max(first, ...servers.map(lastIndex));
  const shown = violating.filter(([, index]) => index <= longest + 1);
  const last = Math.max(longest, ...shown.map(([, index]) => index));
  const marks = (server) => shown.filter(([id]) => `n${id}` === server.name).map(([, index]) => index);
  const rows = servers.map((server, place) => serverRows(server, before[place], first, last, marks(server)));
  const isFirst = !box.firstChild;
  box.replaceChildren(make("table", {}, indexRow(first, last), ...rows));
  const changed = box.querySelector(".violating") ?? [...box.querySelectorAll(".new")].at(-1);
  keepInView(box, changed ?? (isFirst ? box.querySelector("thead th:last-of-type") : null));
  const width = Math.max(...servers.map((server) => server.name.length));
  const lines = servers.map((server) => `${server.name.padEnd(width)}  ${server.notation}`);
  text.lastChild.textContent = lines.join("\n");
  legend.textContent = legendOf(box);
}

/** Explains the marks that the figure has. */
function legendOf(box) {
  const parts = ["A box is an entry of the log: its term, which is also its colour, and its command."];
  if (box.querySelector(".committed")) {
    parts.push("The thick line below is what the server knows to be committed.");
  }
  if (box.querySelector(".new, mark")) parts.push("Thick frames and marked words are new in this step.");
  if (box.querySelector(".violating")) parts.push("Dashed red frames are the entries that violate the invariant.");
  return parts.join(" ");
}

function emptyFigure() {
  return [
    make("div", { class: "boxes", tabindex: "0", role: "region", "aria-label": "Logs of the servers" }),
    make("p", {}),
    make("details", {}, make("summary", {}, "The same as text"), make("pre", { tabindex: "0" })),
  ];
}

function lastIndex(server) {
  return server.snapshot.index + server.entries.length;
}

/** Scrolls the box sideways as far as a cell needs it, and the page not at all. */
function keepInView(box, cell) {
  if (!cell) return;
  const names = box.querySelector(".name").offsetWidth;
  const { offsetLeft: left, offsetWidth: width } = cell;
  box.scrollLeft = Math.min(Math.max(box.scrollLeft, left + width - box.clientWidth), left - names);
}

function indexRow(first, last) {
  const cells = [make("th", { scope: "col" }, first > 1 ? `1 to ${first}` : "1")];
  for (let index = first + 1; index <= last; index += 1) cells.push(make("th", { scope: "col" }, String(index)));
  return make("thead", {}, make("tr", {}, make("td", { class: "name" }, "log index"), ...cells, make("td", {})));
}

/** Returns the row with the log, and the row with everything else in small print. */
function serverRows(server, before, first, last, violating) {
  const { snapshot, entries } = server;
  const cells = entries.map((entry, place) => entryCell(entry, snapshot.index + place + 1, server, before));
  const end = Math.max(lastIndex(server), ...violating);
  for (let index = lastIndex(server) + 1; index <= end; index += 1) {
    cells.push(make("td", { class: "missing" }, violating.includes(index) ? "none" : ""));
  }
  violating.forEach((index) => cells[index - snapshot.index - 1]?.classList.add("violating"));
  if (snapshot.index > 0) {
    const classes = `snapshot committed${snapshot.index === before.snapshot.index ? "" : " new"}`;
    const span = { class: classes, colspan: snapshot.index - first + 1 };
    cells.unshift(make("td", span, "snapshot", make("br", {}), `to ${snapshot.index}, term ${snapshot.term}`));
    if (violating.some((index) => index <= snapshot.index)) cells[0].classList.add("violating");
  }
  const rest = { class: "rest", colspan: last - Math.max(end, first - 1) + 1 };
  cells.push(make("td", rest, make("div", {}, end === 0 ? "empty log" : "")));

  const gone = lastIndex(before) - lastIndex(server);
  const notes = allNotes(server);
  if (gone > 0) notes.unshift(gone > 1 ? `${gone} entries removed` : "1 entry removed");
  const old = allNotes(before);
  const words = notes.flatMap((note, place) => [place > 0 ? "; " : "", highlight(note, !old.includes(note))]);
  const small = make("td", { class: "notes", colspan: last - first + 2 }, make("div", {}, ...words));
  return make("tbody", {}, make("tr", {}, nameCell(server, before), ...cells), make("tr", {}, small));
}

function allNotes({ role, commit_index: commitIndex, notes, details }) {
  return [role === "down" ? "does not run; term, vote and log are on its disk" : `commit index ${commitIndex}`, ...notes, ...details];
}

function nameCell(server, before) {
  const role = make("span", { class: `role ${server.role}` }, server.role);
  const words = [
    make("strong", {}, server.name), " ", highlight(role, server.role !== before.role),
    make("br", {}), highlight(`term ${server.term}`, server.term !== before.term),
  ];
  const vote = ({ voted_for: candidate }) => candidate === null ? "no vote" : `voted for ${candidate}`;
  words.push(make("br", {}), highlight(vote(server), vote(server) !== vote(before)));
  return make("th", { class: "name", scope: "rowgroup", rowspan: "2", title: server.notation }, ...words);
}

function entryCell(entry, index, server, before) {
  const then = before.entries[index - before.snapshot.index - 1];
  const isOld = index <= before.snapshot.index || (then && then.term === entry.term && then.text === entry.text);
  const committed = index <= server.commit_index ? " committed" : "";
  return make("td", { class: `entry term-${entry.colour}${committed}${isOld ? "" : " new"}` }, ...entryWords(entry));
}

function entryWords({ term, text, is_command: isCommand }) {
  return [make("b", {}, String(term)), make("span", isCommand ? {} : { class: "own" }, text)];
}

function highlight(content, isNew) {
  return isNew ? make("mark", {}, content) : content;
}
