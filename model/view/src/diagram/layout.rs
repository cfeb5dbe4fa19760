//! The layout of a sequence diagram: coordinates in pixels, x to the right, y down.
//!
//! There is a lane for each server, as wide as its longest label, and a row for each step. Labels
//! and arrows have separate areas, so that no arrow crosses a label:
//!
//! ```text
//!        lane of n1             lane of n2
//!    +---+-------------+    +---+-------------+
//!    : | :             :    : | :             :
//!    : #===================>* | :             :   a message leaves n1 and crosses other lanes
//!    : | : 1 label     :    :\| :             :   above the label of its row,
//!    : | :             :    : # :             :   waits in the channel beside the lifeline of n2,
//!    : | :             :    : | : 2 label     :   and arrives there in a later row
//!    +---+-------------+    +---+-------------+
//!   channel  labels        channel  labels
//! ```

use std::fmt::Write as _;

use raft_core::NodeId;
use raft_support::text_width::wrapped;

use super::labels::{
    BOX_EDGE, BOX_LINE, EntryBox, LINE, Label, Row, box_height, length, names, rows, start,
};
pub use super::labels::{Mark, TextStyle};
use crate::run::{Fate, Run, Step};

/// The width of the channel where messages wait, on each side of a lifeline.
const CHANNEL: i32 = 26;

/// The distance between elements that must not touch each other.
const GAP: i32 = 6;

/// The margin on the left and on the right.
const MARGIN: i32 = 16;

/// The width before the first lane, for the marks of steps.
const MARKS: i32 = 30;

/// The distance from the top of a row to the arrival of messages.
const ARRIVAL: i32 = 8;

/// The distance from the arrival of messages in a row to their departure.
const DEPARTURE: i32 = 6;

/// Half the width of the block on a lifeline that stands for a step.
const EVENT: i32 = 4;

/// The least width of the head and the legend.
const NARROWEST: i32 = 720;

/// The label above the first step of a loop.
const LOOP: &str = "loop: repeats for ever";

/// A sequence diagram of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Picture {
    /// The width of the whole picture.
    pub width: i32,
    /// The height of the whole picture.
    pub height: i32,
    /// The servers, from left to right.
    pub lanes: Vec<Lane>,
    /// The marked steps, behind everything else.
    pub bands: Vec<Band>,
    /// The times when servers are down.
    pub outages: Vec<Area>,
    /// The blocks on the lifelines, one for each step of a server.
    pub events: Vec<Area>,
    /// The entries of logs.
    pub boxes: Vec<LogBox>,
    /// The messages.
    pub arrows: Vec<Arrow>,
    /// All texts.
    pub texts: Vec<Text>,
}

/// A point of the picture.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    /// The distance from the left.
    pub x: i32,
    /// The distance from the top.
    pub y: i32,
}

/// A rectangle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Area {
    /// Its left side.
    pub left: i32,
    /// Its upper side.
    pub top: i32,
    /// Its right side.
    pub right: i32,
    /// Its lower side.
    pub bottom: i32,
}

/// The lane of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lane {
    /// The server.
    pub server: NodeId,
    /// The area of the lane.
    pub area: Area,
    /// The distance of its lifeline from the left.
    pub lifeline: i32,
}

/// A marked step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Band {
    /// Its area.
    pub area: Area,
    /// The reason for the mark.
    pub mark: Mark,
}

/// The box of an entry, or of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogBox {
    /// Its area.
    pub area: Area,
    /// The number of the colour of its term; none for a snapshot.
    pub colour: Option<usize>,
    /// The area of the line below it, if the server knows that it is committed.
    pub committed: Option<Area>,
}

/// The arrow of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrow {
    /// The points on its way.
    pub points: Vec<Point>,
    /// Whether it ends in a cross instead of a head.
    pub lost: bool,
    /// Whether the network made the message, as a copy of another. Then the arrow begins in a ring.
    pub is_copy: bool,
}

/// A line of text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Text {
    /// The beginning of the first letter, on the base line.
    pub at: Point,
    /// The content.
    pub content: String,
    /// The style.
    pub style: TextStyle,
    /// The number of the lane that it belongs to, counted from 0.
    pub lane: Option<usize>,
}

impl Text {
    /// Returns the area that the text takes.
    pub fn area(&self) -> Area {
        let Point { x, y } = self.at;
        let right = x + length(&self.content) * self.style.advance();
        Area { left: x, top: y - self.style.size(), right, bottom: y + self.style.size() / 4 }
    }
}

impl Picture {
    /// Makes the picture of a run.
    pub fn of(run: impl Into<Run>, title: &str) -> Picture {
        Picture::with_loop(&run.into(), title).0
    }

    /// Makes the picture of a run. Also returns the area of the steps that repeat for ever, if there are any.
    pub(super) fn with_loop(run: &Run, title: &str) -> (Picture, Option<Area>) {
        let mut rows = rows(run);
        if let Some(first) = rows.get_mut(run.loop_steps().start) {
            first.labels.insert(0, Label::Text(LOOP.to_owned(), TextStyle::Action));
        }
        let start = start(&run.start);
        let mut picture = Picture::default();
        picture.place_lanes(run, &rows, &start);
        let head = picture.draw_head(run, title);
        let names = picture.draw_legend(run, head + LINE) + 2 * LINE;
        let first = names + GAP;
        picture.name_lanes(names);
        let start_end = picture.draw_start(&start, first);
        let (places, end) = picture.place_rows(&rows, start_end);
        picture.draw_marks(&rows, &places);
        picture.draw_labels(&rows, &places);
        picture.draw_outages(run, &places, (first, end));
        // Messages that leave together share a part of their ways. Those that arrived are drawn on
        // top.
        for fate in [Fate::Lost, Fate::Delivered] {
            let steps = run.steps.iter().enumerate();
            for (place, step) in steps.filter(|(_, step)| step.fate() == Some(fate)) {
                picture.draw_message(step, place, &places);
            }
        }
        for lane in &mut picture.lanes {
            (lane.area.top, lane.area.bottom) = (first, end);
        }
        picture.name_lanes(end + 2 * LINE);
        picture.height = end + 3 * LINE;
        let of_loop = places.get(run.loop_steps().start).zip(places.last());
        (picture, of_loop.map(|(first, last)| Area { bottom: last.bottom, ..*first }))
    }

    fn place_lanes(&mut self, run: &Run, rows: &[Row], start: &[Vec<Label>]) {
        let mut left = MARKS;
        for (place, server) in run.start.iter().enumerate() {
            let labels = rows.iter().filter(|row| row.lane == place).flat_map(|row| &row.labels);
            let labels = labels.chain(start.get(place).into_iter().flatten());
            let labels = labels.map(Label::width).max().unwrap_or(0);
            let lifeline = left + GAP + CHANNEL;
            let right = lifeline + CHANNEL + GAP + labels + GAP;
            let area = Area { left, top: 0, right, bottom: 0 };
            self.lanes.push(Lane { server: server.id, area, lifeline });
            left = right;
        }
        self.width = (left + MARGIN).max(NARROWEST);
    }

    /// Writes a paragraph. Returns the base line of its last line.
    fn write(&mut self, text: &str, style: TextStyle, at: Point) -> i32 {
        let letters = (self.width - MARGIN - at.x) / style.advance();
        let step = style.size() + 4;
        let mut y = at.y - step;
        for content in wrapped(text, usize::try_from(letters).unwrap_or(1)) {
            y += step;
            self.texts.push(Text { at: Point { x: at.x, y }, content, style, lane: None });
        }
        y
    }

    /// Writes the title of the run and its outcome. Returns the base line of the last line.
    fn draw_head(&mut self, run: &Run, title: &str) -> i32 {
        let mut at = Point { x: MARGIN, y: 2 * LINE };
        if !title.trim().is_empty() {
            at.y = self.write(title, TextStyle::Title, at) + LINE + GAP;
        }
        let (servers, steps) = (run.start.len(), run.steps.len());
        let mut outcome = format!("{servers} servers, {steps} steps");
        // A run does not say what was judged, so a picture never claims that it is correct.
        if let Some((place, broken)) = run.violation {
            let _ = write!(outcome, ": step {} violates {}", place + 1, names(broken));
        }
        if let Some(earlier) = run.contradicted {
            let _ = write!(outcome, ", and contradicts step {}", earlier + 1);
        }
        if let Some(first) = run.loop_steps().next() {
            let _ = write!(outcome, "; the shaded steps, from step {}, repeat for ever", first + 1);
        }
        self.write(&outcome, TextStyle::Detail, at)
    }

    /// Explains the elements that occur in the picture. Returns the base line of the last line.
    fn draw_legend(&mut self, run: &Run, top: i32) -> i32 {
        const TEXT: i32 = MARGIN + 64;
        let (begin, end, middle) = (MARGIN + 4, MARGIN + 48, MARGIN + 26);
        let occurs = |fate| run.steps.iter().any(|step| step.fate() == Some(fate));
        let mut y = top;
        let mut entry = |picture: &mut Picture, sample: &dyn Fn(&mut Picture, i32), text: &str| {
            y += LINE + 4;
            sample(picture, y - 4);
            y = picture.write(text, TextStyle::Detail, Point { x: TEXT, y });
        };
        let arrow = |lost, is_copy| {
            move |picture: &mut Picture, y| {
                let points = vec![Point { x: begin, y }, Point { x: end, y }];
                picture.arrows.push(Arrow { points, lost, is_copy });
            }
        };
        let block = |half: i32, y: i32| Area {
            left: middle - half,
            top: y - EVENT,
            right: middle + half,
            bottom: y + EVENT,
        };
        let band = |mark| {
            move |picture: &mut Picture, y: i32| {
                let area =
                    Area { left: begin, top: y - EVENT - 2, right: end, bottom: y + EVENT + 2 };
                picture.bands.push(Band { area, mark });
            }
        };
        let outage = |picture: &mut Picture, y| picture.outages.push(block(end - middle, y));
        if occurs(Fate::Delivered) {
            let text = "a message, from the step that sent it to the step that received it; \
                        messages still in flight at the end are not drawn";
            entry(self, &arrow(false, false), text);
        }
        if occurs(Fate::Lost) {
            entry(self, &arrow(true, false), "a message that was lost");
        }
        if occurs(Fate::Copied) {
            entry(self, &arrow(false, true), "a copy of a message, made by the network");
        }
        if run.has_crash() {
            entry(self, &outage, "the server is down");
        }
        if run.violation.is_some() {
            entry(self, &band(Mark::Violation), "X  the step that violates a property");
        }
        if run.contradicted.is_some() {
            let text = ">  the earlier step that it contradicts";
            entry(self, &band(Mark::Contradicted), text);
        }
        let event = |picture: &mut Picture, y| picture.events.push(block(EVENT, y));
        let text = "a step, with its number; below it, what changed on the server";
        entry(self, &event, text);
        let sample = |picture: &mut Picture, y| {
            let area = block(EVENT + 2, y);
            let line = Area { top: area.bottom, bottom: area.bottom + BOX_EDGE, ..area };
            picture.boxes.push(LogBox { area, colour: Some(0), committed: Some(line) });
        };
        let text = "an entry of a log: its term, and its command; the line below it means that the \
                    server knows it to be committed";
        entry(self, &sample, text);
        y
    }

    fn name_lanes(&mut self, baseline: i32) {
        let style = TextStyle::Server;
        let names = self.lanes.iter().enumerate().map(|(place, lane)| {
            let content = lane.server.to_string();
            let x = lane.lifeline - length(&content) * style.advance() / 2;
            Text { at: Point { x, y: baseline }, content, style, lane: Some(place) }
        });
        self.texts.extend(names);
    }

    /// Returns the areas of the rows, and the end of the last one.
    fn place_rows(&self, rows: &[Row], first: i32) -> (Vec<Area>, i32) {
        let mut top = first;
        let mut places = Vec::new();
        for row in rows {
            let labels: i32 = row.labels.iter().map(Label::height).sum();
            let bottom = top + ARRIVAL + DEPARTURE + GAP + labels + GAP;
            places.push(Area { left: GAP, top, right: self.width - GAP, bottom });
            top = bottom;
        }
        (places, top + LINE)
    }

    fn draw_marks(&mut self, rows: &[Row], places: &[Area]) {
        for (row, area) in rows.iter().zip(places) {
            let Some(mark) = row.mark else { continue };
            self.bands.push(Band { area: *area, mark });
            let content = if mark == Mark::Violation { "X" } else { ">" }.to_owned();
            let at = Point { x: MARGIN - GAP, y: area.top + ARRIVAL + DEPARTURE + GAP + LINE - 3 };
            let style = TextStyle::Marked(mark);
            self.texts.push(Text { at, content, style, lane: None });
        }
    }

    fn draw_labels(&mut self, rows: &[Row], places: &[Area]) {
        for (row, area) in rows.iter().zip(places) {
            let Some(lane) = self.lanes.get(row.lane) else { continue };
            if row.on_lifeline {
                let (left, right) = (lane.lifeline - EVENT, lane.lifeline + EVENT);
                let arrival = area.top + ARRIVAL;
                let (top, bottom) = (arrival - EVENT, arrival + DEPARTURE + EVENT);
                self.events.push(Area { left, top, right, bottom });
            }
            self.write_labels(&row.labels, row.lane, area.top + ARRIVAL + DEPARTURE + GAP);
        }
    }

    /// Draws what the servers are before the first step. Returns the end of it.
    fn draw_start(&mut self, start: &[Vec<Label>], top: i32) -> i32 {
        let ends =
            start.iter().enumerate().map(|(lane, labels)| self.write_labels(labels, lane, top));
        ends.max().unwrap_or(top)
    }

    /// Writes labels beside a lifeline. Returns the end of the last one.
    fn write_labels(&mut self, labels: &[Label], lane: usize, mut top: i32) -> i32 {
        let x = self.lanes[lane].lifeline + CHANNEL + GAP;
        for label in labels {
            match label {
                Label::Text(content, style) => {
                    let (at, content) = (Point { x, y: top + LINE - 3 }, content.clone());
                    self.texts.push(Text { at, content, style: *style, lane: Some(lane) });
                }
                Label::Boxes(boxes) => {
                    let (mut left, y) = (x, top + BOX_EDGE);
                    for entry in boxes {
                        let right = left + entry.width();
                        let area = Area { left, top: y, right, bottom: y + box_height(boxes) };
                        self.draw_box(entry, area, lane);
                        left = right;
                    }
                }
            }
            top += label.height();
        }
        top
    }

    fn draw_box(&mut self, entry: &EntryBox, area: Area, lane: usize) {
        let style = TextStyle::Entry;
        for (line, content) in (1..).zip(&entry.lines) {
            let blank = entry.width() - length(content) * style.advance();
            let at = Point { x: area.left + blank / 2, y: area.top + line * BOX_LINE - 1 };
            self.texts.push(Text { at, content: content.clone(), style, lane: Some(lane) });
        }
        let below = Area { top: area.bottom, bottom: area.bottom + BOX_EDGE, ..area };
        let committed = entry.committed.then_some(below);
        self.boxes.push(LogBox { area, colour: entry.colour, committed });
    }

    /// Draws the times when servers are down. Such a time begins with the step after which the
    /// server has no process, and ends with the step after which it has one.
    fn draw_outages(&mut self, run: &Run, places: &[Area], (first, end): (i32, i32)) {
        for (place, lane) in self.lanes.iter().enumerate() {
            let (left, right) = (lane.lifeline - EVENT, lane.lifeline + EVENT);
            let mut since = run.start[place].is_down().then_some(first);
            for (step, area) in run.steps.iter().zip(places) {
                let is_down = step.after[place].is_down();
                let y = area.top + ARRIVAL + DEPARTURE;
                match since {
                    None if is_down => since = Some(y),
                    Some(top) if !is_down => {
                        self.outages.push(Area { left, top, right, bottom: y });
                        since = None;
                    }
                    _ => {}
                }
            }
            if let Some(top) = since {
                self.outages.push(Area { left, top, right, bottom: end });
            }
        }
    }

    fn draw_message(&mut self, step: &Step, place: usize, places: &[Area]) {
        let Some(message) = &step.message else { return };
        let Some(departure) = message.departure else { return };
        let (lost, is_copy) = (message.fate == Fate::Lost, departure.is_copy);
        let lane = |id: NodeId| self.lanes.iter().find(|lane| lane.server == id);
        let (Some(from), Some(to)) = (lane(message.from), lane(step.server)) else { return };
        let side = if from.lifeline < to.lifeline { -1 } else { 1 };
        let leaves = places[departure.step].top + ARRIVAL + DEPARTURE;
        let ends = places[place].top + ARRIVAL;
        let before = if lost { CHANNEL / 2 } else { EVENT };
        let mut points = Vec::new();
        if !is_copy {
            points.push(Point { x: from.lifeline, y: leaves });
        }
        points.push(Point { x: to.lifeline + side * CHANNEL, y: leaves });
        points.push(Point { x: to.lifeline + side * before, y: ends });
        self.arrows.push(Arrow { points, lost, is_copy });
    }
}
