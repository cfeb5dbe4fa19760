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

/** Shows the servers in the element, and marks what they were not before. */
function drawLogs(element, servers, before) {
  if (!element.firstChild) element.append(...emptyFigure());
  const [box, legend, text] = element.children;
  // What every server has replaced by a snapshot takes one column.
  const first = Math.max(Math.min(...servers.map((server) => server.snapshot.index)), 1);
  const last = Math.max(first, ...servers.map(lastIndex));
  const rows = servers.map((server, place) => serverRows(server, before[place], first, last));
  const isFirst = !box.firstChild;
  box.replaceChildren(make("table", {}, indexRow(first, last), ...rows));
  const changed = [...box.querySelectorAll(".new")].at(-1);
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
function serverRows(server, before, first, last) {
  const { snapshot, entries } = server;
  const cells = entries.map((entry, place) => entryCell(entry, snapshot.index + place + 1, server, before));
  if (snapshot.index > 0) {
    const classes = `snapshot committed${snapshot.index === before.snapshot.index ? "" : " new"}`;
    const span = { class: classes, colspan: snapshot.index - first + 1 };
    cells.unshift(make("td", span, "snapshot", make("br", {}), `to ${snapshot.index}, term ${snapshot.term}`));
  }
  const end = lastIndex(server);
  const rest = { class: "rest", colspan: last - Math.max(end, first - 1) + 1 };
  cells.push(make("td", rest, make("div", {}, end === 0 ? "empty log" : "")));

  const gone = lastIndex(before) - end;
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
