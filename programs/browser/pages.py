#!/usr/bin/env python3
"""Tests the page of the gate, that of `raftcheck step-through` and stateright's Explorer in Chromium.

    programs/browser/pages.py [--programs DIR] [--screenshots DIR] [WORD...]

With words, only tests whose names contain one of them. Exit codes: 0 every test passed; 1 a test
failed; 2 wrong usage, or a program was not built; 6 nothing was tested, because Chromium or Playwright
is missing. CONTRIBUTING.md#browser-tests says what is tested.
"""

import argparse
import base64
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request
import zlib

INCOMPLETE = 6
HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
STALE_LEADER = ROOT / "specs/invariants/false/stale-leader-lacks-entry.jsonl"
WIDTHS = (400, 1600)
SCHEMES = ("light", "dark")
LOOKS = [(width, scheme) for width in WIDTHS for scheme in SCHEMES]

# The texts on a page whose contrast with what is behind them is below 4.5.
FAINT = """() => {
  const numbers = (colour) => colour.match(/[\\d.]+/g).map(Number);
  const light = (colour) => {
    const [r, g, b] = numbers(colour).map((v) => v / 255)
      .map((v) => (v <= 0.03928 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const behind = (element) => {
    for (let at = element; at; at = at.parentElement) {
      const colour = getComputedStyle(at).backgroundColor;
      const parts = numbers(colour);
      if (parts.length < 4 || parts[3] === 1) return colour;
      if (parts[3] > 0) return "none: translucent";
    }
    return getComputedStyle(document.documentElement).colorScheme.includes("dark")
      && matchMedia("(prefers-color-scheme: dark)").matches ? "rgb(0, 0, 0)" : "rgb(255, 255, 255)";
  };
  const behindInPicture = (text) => {
    const box = text.getBoundingClientRect();
    const middle = [box.x + box.width / 2, box.y + box.height / 2];
    const areas = [...text.ownerSVGElement.querySelectorAll("rect")].filter((area) => {
      const { left, right, top, bottom } = area.getBoundingClientRect();
      return left <= middle[0] && middle[0] <= right && top <= middle[1] && middle[1] <= bottom;
    });
    const painted = areas.map((area) => getComputedStyle(area)).filter(({ fill }) => fill !== "none");
    const mix = (below, { fill, fillOpacity: share }) => below.map((part, at) => part + share * (numbers(fill)[at] - part));
    return `rgb(${painted.reduce(mix, [255, 255, 255]).map(Math.round).join(", ")})`;
  };
  const faint = [];
  let looked = 0;
  for (const element of document.querySelectorAll("body, body *")) {
    if (element.closest("script, style, option") || !element.checkVisibility()) continue;
    const own = [...element.childNodes].some((node) => node.nodeType === 3 && node.textContent.trim());
    if (!own && !element.matches("select, textarea")) continue;
    looked += 1;
    const inPicture = element.ownerSVGElement;
    const front = inPicture ? getComputedStyle(element).fill : getComputedStyle(element).color;
    const back = inPicture ? behindInPicture(element) : behind(element);
    if (back.startsWith("none")) { faint.push(`${element.tagName} on ${back}`); continue; }
    const [a, b] = [light(front), light(back)];
    const contrast = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
    if (contrast < 4.5) {
      const text = (element.textContent || element.tagName).trim().slice(0, 40);
      faint.push(`${contrast.toFixed(2)} ${element.tagName} ${JSON.stringify(text)}: ${front} on ${back}`);
    }
  }
  return [looked, faint];
}"""

# The controls that a person can see and use, each with a number.
CONTROLS = """() => {
  const all = [...document.querySelectorAll("a[href], button, select, input, textarea, summary, [tabindex='0']")];
  const usable = all.filter((control) => !control.disabled && control.checkVisibility());
  usable.forEach((control, number) => { control.dataset.reached = number; });
  return usable.map((control) => control.getAttribute("aria-label") || control.textContent.trim().slice(0, 40)
    || control.id || control.tagName);
}"""

FOCUS = """() => {
  const { dataset, tagName } = document.activeElement;
  const { outlineStyle, outlineWidth } = getComputedStyle(document.activeElement);
  const ring = outlineStyle !== "none" && parseFloat(outlineWidth) >= 2;
  return { number: dataset.reached ?? null, ring, tagName };
}"""

TESTS = []


def test(function):
    TESTS.append(function)
    return function


class Failed(Exception):
    pass


def check(holds, what):
    if not holds:
        raise Failed(what)


def equal(found, expected):
    check(found == expected, f"{found!r} instead of {expected!r}")


def wait(look, is_there, what):
    """Waits until something can be seen. The page allows no script but its own, so nothing waits in it."""
    end = time.monotonic() + 60
    while not is_there(look()):
        check(time.monotonic() < end, f"{look()!r}, which never {what}")
        time.sleep(0.02)


def contains(text, part):
    check(part in text, f"{part!r} is not in {text!r}")


class Stepper:
    """`raftcheck step-through`, on a free port."""

    def __init__(self, programs, *arguments):
        command = [programs / "raftcheck", "step-through", "--address", "127.0.0.1:0", *arguments]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        line = self.process.stdout.readline()
        self.url = re.match(r"http://[\d.:]+/", line).group(0)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()


class Browser:
    """Chromium, and everything that a test needs besides."""

    def __init__(self, chromium, programs, screenshots, report):
        self.chromium, self.programs, self.screenshots = chromium, programs, screenshots
        self.report = f"file://{report}/index.html"

    def open(self, address, width=1600, scheme="light", height=900):
        """Opens a page that reaches nothing but its own origin."""
        context = self.chromium.new_context(viewport={"width": width, "height": height}, color_scheme=scheme)
        page = context.new_page()
        page.wrong = []
        page.set_default_timeout(60_000)
        page.on("console", lambda line: page.wrong.append(line.text) if line.type in ("error", "warning") else None)
        page.on("pageerror", lambda error: page.wrong.append(str(error)))
        page.on("dialog", lambda dialog: (page.wrong.append(f"a dialog: {dialog.message}"), dialog.dismiss()))
        own = address.split("#")[0]

        def only_own(route):
            if route.request.url.startswith((own, "blob:")):
                route.continue_()
            else:
                page.wrong.append(f"a request to {route.request.url}")
                route.abort()

        page.route("**/*", only_own)
        if own.startswith("file:"):
            context.set_offline(True)
        page.goto(address)
        return page

    def open_stepper(self, stepper, link="", **how):
        page = self.open(stepper.url + link, **how)
        page.locator("#actions button").first.wait_for()
        return page

    def look(self, page, name):
        """Checks what holds of every page in every state."""
        if self.screenshots:
            page.screenshot(path=self.screenshots / f"{name}.png", full_page=True)
        equal(page.wrong, [])
        over = page.evaluate("document.documentElement.scrollWidth - document.documentElement.clientWidth")
        check(over <= 0, f"{name}: the page is {over} pixels too wide")
        looked, faint = page.evaluate(FAINT)
        check(looked > 20, f"{name}: only {looked} texts are visible")
        check(not faint, f"{name}: faint texts: " + "; ".join(faint[:5]))


def reaches_every_control(page):
    """Goes through the page with the Tab key alone."""
    names = page.evaluate(CONTROLS)
    reached = set()
    for _ in range(len(names) + 5):
        page.keyboard.press("Tab")
        focus = page.evaluate(FOCUS)
        if focus["number"] is not None:
            check(focus["ring"], f"nothing shows the focus on {names[int(focus['number'])]!r}")
            reached.add(int(focus["number"]))
    missed = [name for number, name in enumerate(names) if number not in reached]
    check(len(names) > 5, f"there are only {len(names)} controls")
    check(not missed, f"the Tab key does not reach {missed}")


# The logs, which both pages draw.


def row_of(page, name):
    return page.locator(".logs tbody").filter(has=page.locator("strong", has_text=name)).first


def server(page, name):
    """Returns what stands beside the log of a server: its role, its term and its vote."""
    return " ".join(row_of(page, name).locator("th").inner_text().split())


def boxes(page, name, kind=""):
    """Returns the texts in the boxes of a server's log; with a kind, only those that are `.new` or `.committed`."""
    found = row_of(page, name).locator(f"td.entry{kind}, td.snapshot{kind}")
    return [" ".join(text.split()) for text in found.all_inner_texts()]


# The page of the gate.


def live(page):
    return page.locator(".run [aria-live]").first.inner_text()


@test
def gate_page_in_every_width_and_scheme(browser):
    for width, scheme in LOOKS:
        page = browser.open(browser.report, width, scheme)
        browser.look(page, f"gate-{scheme}-{width}")
        page.evaluate("document.querySelectorAll('details').forEach((part) => { part.open = true; })")
        browser.look(page, f"gate-{scheme}-{width}-open")


@test
def gate_page_steps_with_keys_buttons_slider_and_rows(browser):
    page = browser.open(browser.report)
    last = int(page.locator(".run").first.get_attribute("data-violation"))
    contains(live(page), f"Step {last}: ")
    page.keyboard.press("k")
    contains(live(page), f"Step {last - 1}: ")
    contains(page.url, f"#step={last - 1}")
    page.keyboard.press("j")
    page.keyboard.press("j")
    contains(live(page), f"Step {last}: ")
    page.locator(".run .before").first.click()
    contains(live(page), f"Step {last - 1}: ")
    page.locator(".run .after").first.click()
    contains(live(page), f"Step {last}: ")
    page.locator(".run input").first.focus()
    page.keyboard.press("Home")
    equal(live(page), "Start")
    page.locator(".run .steps tbody tr").nth(1).click()
    contains(live(page), "Step 2: ")
    equal(page.locator(".run").first.locator("[aria-current=step]").count(), 1)
    equal(page.wrong, [])


@test
def gate_page_draws_the_logs_of_the_step(browser):
    page = browser.open(browser.report + "#step=7")
    equal(server(page, "n2"), "n2 leader term 2 voted for n2")
    equal(boxes(page, "n2"), ["1 no-op", "2 no-op"])
    equal(boxes(page, "n2", ".new"), ["2 no-op"])
    equal(boxes(page, "n2", ".committed"), [])
    for _ in range(3):
        page.keyboard.press("j")
    equal(boxes(page, "n2", ".committed"), ["1 no-op"])
    equal(boxes(page, "n2", ".new"), [])
    page.locator(".run summary").first.click()
    contains(page.locator(".logs pre").first.inner_text(), "n2  L2 [-1 -2] c1")
    equal(page.wrong, [])


@test
def gate_page_of_older_results_has_the_steps(browser):
    results = json.loads((HERE / "results.json").read_text())
    for check in results["checks"]:
        for counterexample in check["counterexamples"]:
            del counterexample["states"]
    with tempfile.TemporaryDirectory() as folder:
        older = pathlib.Path(folder) / "older.json"
        older.write_text(json.dumps(results))
        make_report(browser.programs, folder, older)
        page = browser.open(f"file://{folder}/index.html")
        page.keyboard.press("k")
        contains(live(page), "Step 9: ")
        equal(page.wrong, [])


@test
def gate_page_follows_links_to_steps(browser):
    contains(live(browser.open(browser.report + "#step=3")), "Step 3: ")
    page = browser.open(browser.report + "#run=2&step=2")
    contains(page.locator(".run [aria-live]").nth(1).inner_text(), "Step 2: ")
    page.keyboard.press("j")
    contains(page.url, "#run=2&step=3")
    for link in ("#step=99999", "#step=x", "#run=9&step=1", "#step=-4"):
        equal(browser.open(browser.report + link).wrong, [])


@test
def gate_page_is_reached_by_keyboard(browser):
    reaches_every_control(browser.open(browser.report))


# The page of raftcheck step-through.


def now(page):
    return page.locator("#now").inner_text()


def shows(page, beginning):
    """Waits until the title of the step begins like this."""
    wait(lambda: now(page), lambda text: text.startswith(beginning), f"begins with {beginning!r}")


def notice(page, part):
    """Waits for a notice, which has to be in the window."""
    wait(page.locator("#notice").text_content, lambda text: part in text, f"has {part!r}")
    check(is_in_window(page, page.locator("#notice")), f"{part!r} is out of view")


def is_in_window(page, element):
    box = element.bounding_box()
    return box["y"] >= 0 and box["y"] + box["height"] <= page.viewport_size["height"]


def button(page, words):
    return page.get_by_role("button", name=re.compile(f"^{words}")).first


def choose(page, *actions):
    for words in actions:
        step = int(page.locator("#place").input_value()) + 1
        button(page, words).click()
        shows(page, f"Step {step} of ")


def deliver(sender, receiver):
    return f"Deliver .n{sender} to n{receiver}"


def elect(page):
    """Elects n1 among two or three servers."""
    choose(page, "n1: Time out", deliver(1, 2), deliver(2, 1))


def steps(page):
    return page.locator("#run tbody tr").count()


def witness_of(page, title):
    button(page, f"Show me a run that puts {title} at risk").click()


def paste(page, text):
    button(page, "Open a file").click()
    page.locator("#text").fill(text)
    page.get_by_role("button", name="Open", exact=True).click()


def url_of(page):
    """Unlike `page.url`, this asks the browser."""
    return page.evaluate("location.href")


def start_with(page, label):
    before = url_of(page)
    page.locator("#start").select_option(label=page.locator("#start option", has_text=label).inner_text())
    wait(lambda: url_of(page), lambda url: url != before, "changes")


def corpus(name):
    return (ROOT / "specs/corpus" / f"{name}.jsonl").read_text()


def raftcheck(browser, folder, *arguments):
    command = [browser.programs / "raftcheck", *arguments]
    return subprocess.run(command, cwd=folder, check=False, capture_output=True, text=True)


def one_server(commands, about=""):
    """Returns the trace of a server alone, which elects itself and gets these commands."""
    settings = {"servers": 1, "limits": {"batch": 1, "window": 1, "reads": 1}, "disk": "atomic", "apply": "at-once"}
    actions = [{"election_timeout": {"server": 1}}] + [{"propose": {"server": 1, "command": it}} for it in commands]
    lines = [{"schema": "raft-cluster-trace", "version": 2, "about": about, "settings": settings}]
    lines += [{"step": step, "action": action} for step, action in enumerate(actions, 1)]
    return "\n".join(map(json.dumps, [*lines, {"end": {"steps": len(actions)}}]))


def browser_errors(page):
    """Drops Chromium's own lines about answers that the page expects."""
    page.wrong[:] = [line for line in page.wrong if "the server responded with a status of 400" not in line]


def fits_one_screen(browser, page, name):
    """The verdict, the log of each server and all its actions can be seen without scrolling."""
    page.locator("#actions:not([inert])").wait_for()
    for part in ("#verdict", "#logs tbody", "#actions button", "#messages-title"):
        check(all(is_in_window(page, it) for it in page.locator(part).all()), f"{name}: {part} is below the window")
    if browser.screenshots:
        page.screenshot(path=browser.screenshots / f"screen-{name}.png")


@test
def stepper_in_every_width_and_scheme(browser):
    with Stepper(browser.programs, "commit-3") as stepper:
        for width, scheme in LOOKS:
            name = f"stepper-{scheme}-{width}"
            page = browser.open_stepper(stepper, width=width, scheme=scheme)
            browser.look(page, name)
            witness_of(page, "own-term-commit")
            notice(page, "This is a shortest run")
            page.keyboard.press("k")
            shows(page, "Step 14 of 15")
            browser.look(page, f"{name}-run")
            paste(page, "garbage")
            page.locator("#wrong").wait_for()
            browser_errors(page)
            browser.look(page, f"{name}-dialog")
            page.keyboard.press("Escape")
            paste(page, corpus("counterexamples/two-leaders-in-one-term"))
            page.locator("#verdict.broken").wait_for()
            browser.look(page, f"{name}-violation")


@test
def stepper_fits_one_screen_with_three_and_five_servers(browser):
    with Stepper(browser.programs) as stepper:
        page = browser.open_stepper(stepper, width=1280, height=800)
        fits_one_screen(browser, page, "three-start")
        elect(page)
        choose(page, deliver(1, 2), deliver(2, 1), "n1: Client command", "n1: Snapshot", "n3: Crash")
        fits_one_screen(browser, page, "three-run")
        start_with(page, "a bug")
        elect(page)
        choose(page, "n3: Time out", deliver(3, 2), deliver(2, 3))
        equal(page.locator("#headline").inner_text(), "VIOLATED: Election Safety.")
        fits_one_screen(browser, page, "three-violation")
        start_with(page, "five servers")
        fits_one_screen(browser, page, "five-start")
        start_with(page, "Figure 8")
        fits_one_screen(browser, page, "five-figure-8")
        paste(page, "servers = 5\ninvariants = ['not n1 at 1']")
        shows(page, "Before the first step")
        choose(page, "n1: Time out", deliver(1, 2), deliver(2, 1), deliver(1, 3), deliver(3, 1))
        page.locator("#verdict.broken").wait_for()
        fits_one_screen(browser, page, "five-violation")
        equal(page.wrong, [])


@test
def stepper_makes_a_run_with_actions(browser):
    with Stepper(browser.programs, "election-2") as stepper:
        page = browser.open_stepper(stepper)
        shows(page, "Before the first step")
        elect(page)
        contains(server(page, "n1"), "leader term 1 voted for n1")
        check(page.locator("#logs mark").count() > 0, "nothing that changed is marked")
        check(page.locator("#rules code").count() > 0, "no rule is shown")
        contains(page.locator("#diagram svg").text_content(), "n1 election timeout")
        equal((steps(page), page.wrong), (3, []))


@test
def stepper_says_why_an_action_is_not_possible(browser):
    with Stepper(browser.programs) as stepper:
        page = browser.open_stepper(stepper)
        button(page, "n1: Client command").click(force=True)
        notice(page, "Only a leader can do this")
        equal(steps(page), 0)


@test
def stepper_takes_one_step_for_a_double_click(browser):
    with Stepper(browser.programs) as stepper:
        page = browser.open_stepper(stepper)
        choose(page, "n1: Time out")
        for delay, step in ((0, 2), (400, 3)):
            button(page, "Deliver").dblclick(delay=delay)
            shows(page, f"Step {step} of {step}")
            page.wait_for_load_state("networkidle")
            equal(steps(page), step)


@test
def stepper_saves_a_run_that_replay_and_the_stepper_show_alike(browser):
    def looks(page):
        return [page.locator(part).inner_text() for part in ("#verdict", "#logs", "#run", "#now")]

    with Stepper(browser.programs) as stepper, tempfile.TemporaryDirectory() as folder:
        page = browser.open_stepper(stepper)
        start_with(page, "a bug")
        elect(page)
        choose(page, "n1: Client command", "n3: Time out", deliver(3, 2), deliver(2, 3))
        with page.expect_download() as download:
            button(page, "Save as a trace").click()
        download.value.save_as(f"{folder}/run.jsonl")
        replayed = raftcheck(browser, folder, "replay", "run.jsonl", "--html", "run.html")
        equal((replayed.returncode, replayed.stdout.splitlines()[-1]), (1, page.locator("#headline").inner_text()))
        contains(page.locator("#explanation").inner_text(), "The cause is step 6")
        equal(looks(browser.open(f"file://{folder}/run.html")), looks(page))
        other = browser.open_stepper(stepper)
        button(other, "Open a file").click()
        other.locator("#file").set_input_files(f"{folder}/run.jsonl")
        shows(other, "Step 7 of 7")
        equal(looks(other), looks(page))


@test
def both_pages_show_a_lasso_as_a_violation_with_its_loop(browser):
    with tempfile.TemporaryDirectory() as folder:
        raftcheck(browser, folder, "check", "--servers=2", "--terms=1", "--commands=0", "--liveness=eventually n1 leads")
        trace = f"{folder}/raftcheck-traces/custom-liveness.jsonl"
        raftcheck(browser, folder, "replay", trace, "--html", "run.html")
        with Stepper(browser.programs, trace) as stepper:
            for name, page in (("stepper", browser.open_stepper(stepper)), ("replay", browser.open(f"file://{folder}/run.html"))):
                contains(page.locator("#verdict.broken").inner_text(), "repeat for ever")
                check(page.locator("#run tr.loop").count() > 0, "no loop is marked")
                browser.look(page, f"{name}-lasso")


@test
def stepper_draws_figure_7_under_one_row_of_indexes(browser):
    with Stepper(browser.programs, "--scenario", "figure-7") as stepper:
        for width, scheme in LOOKS:
            page = browser.open_stepper(stepper, width=width, scheme=scheme)
            equal(server(page, "n1"), "n1 follower term 7 voted for n5")
            equal(boxes(page, "n3"), ["1 a", "1 b", "1 c", "4 d"])
            equal(" ".join(box[0] for box in boxes(page, "n7")), "1 1 1 2 2 2 3 3 3 3 3")
            left = [row_of(page, name).locator("td.entry").nth(3).bounding_box()["x"] for name in ("n1", "n3", "n7")]
            equal(len(set(left)), 1)
            hidden = page.evaluate("(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth)(document.querySelector('.boxes'))")
            check(hidden <= 0, f"{hidden} pixels of the logs are hidden at {width} pixels")
            browser.look(page, f"stepper-{scheme}-{width}-figure-7")
        button(page, "Save as a trace").click()
        notice(page, "Copy the link instead")


@test
def stepper_draws_servers_that_are_down_snapshots_and_members(browser):
    with Stepper(browser.programs, "figure-8-d") as stepper:
        page = browser.open_stepper(stepper)
        equal(server(page, "n1"), "n1 down term 4 voted for n1")
        equal(boxes(page, "n1"), ["1 a", "2 x", "4 no-op"])
        paste(page, (ROOT / "specs/scenarios/figure-10.toml").read_text())
        names_members = lambda logs: any("members n1 n2 n3, learners n4 n5" in box for box in logs)
        wait(lambda: boxes(page, "n3"), names_members, "has the members")
        paste(page, (ROOT / "specs/configs/snapshot-3.toml").read_text())
        shows(page, "Before the first step")
        witness_of(page, "snapshot-is-prefix")
        notice(page, "This is a shortest run")
        equal(boxes(page, "n3", ".new"), ["snapshot to 1, term 1"])
        browser.look(page, "stepper-snapshot")


@test
def stepper_shows_what_changes_in_a_long_log(browser):
    with Stepper(browser.programs, "election-2") as stepper:
        for width in WIDTHS:
            page = browser.open_stepper(stepper, width=width)
            paste(page, one_server(f"c{number}" for number in range(2, 251)))
            shows(page, "Step 250 of 250")
            equal(boxes(page, "n1", ".new"), ["1 c250"])
            box, last = page.locator(".boxes").bounding_box(), page.locator(".new").bounding_box()
            check(last["x"] + last["width"] <= box["x"] + box["width"] + 1, "the new entry is not in view")
            equal(page.wrong, [])


@test
def stepper_undoes_redoes_and_starts_over(browser):
    with Stepper(browser.programs, "election-2") as stepper:
        page = browser.open_stepper(stepper)
        elect(page)
        page.keyboard.press("u")
        shows(page, "Step 2 of 2")
        page.keyboard.press("r")
        shows(page, "Step 3 of 3")
        button(page, "Undo").click()
        shows(page, "Step 2 of 2")
        button(page, "Redo").click()
        shows(page, "Step 3 of 3")
        button(page, "Start over").click()
        shows(page, "Before the first step")
        page.keyboard.press("u")
        shows(page, "Step 3 of 3")
        # Another action in the middle drops the steps after it, and undo brings them back.
        page.locator("#run tbody tr").first.click()
        shows(page, "Step 1 of 3")
        choose(page, "n2: Time out")
        shows(page, "Step 2 of 2. n2: Time out")
        page.keyboard.press("u")
        shows(page, "Step 1 of 3")
        equal(page.wrong, [])


@test
def stepper_moves_along_the_run(browser):
    with Stepper(browser.programs, "election-2") as stepper:
        page = browser.open_stepper(stepper)
        elect(page)
        for _ in range(5):
            page.keyboard.press("k")
        shows(page, "Before the first step")
        page.keyboard.press("j")
        shows(page, "Step 1 of 3")
        button(page, "Forward").click()
        shows(page, "Step 2 of 3")
        button(page, "Back").click()
        shows(page, "Step 1 of 3")
        page.locator("#place").focus()
        page.keyboard.press("End")
        shows(page, "Step 3 of 3")
        equal(page.wrong, [])


@test
def stepper_needs_only_the_keyboard(browser):
    with Stepper(browser.programs, "election-2") as stepper:
        page = browser.open_stepper(stepper)

        def press(words, focus):
            page.locator("#actions:not([inert])").wait_for()
            button(page, words).focus()
            before = url_of(page)
            page.keyboard.press("Enter")
            wait(lambda: url_of(page), lambda url: url != before, "changes")
            equal(page.evaluate("document.activeElement.ariaLabel ?? document.activeElement.id"), focus)

        # The focus stays on an action that is still there, and goes in front of the messages otherwise.
        press("n1: Time out", "n1: Time out")
        press("Deliver", "network")
        page.keyboard.press("Tab")
        contains(page.evaluate("document.activeElement.ariaLabel"), "Deliver")
        page.evaluate("document.activeElement.blur()")
        reaches_every_control(page)
        button(page, "Open a file").click()
        page.locator("#text").focus()
        page.keyboard.type("jku")
        shows(page, "Step 2 of 2")
        equal(page.wrong, [])


@test
def a_link_holds_the_configuration_and_opens_on_another_server(browser):
    with tempfile.TemporaryDirectory() as folder:
        own = pathlib.Path(folder, "replication-3.toml")
        own.write_text("servers = 5\ninvariants = ['n2 term = 0']")
        with Stepper(browser.programs, own) as first, Stepper(browser.programs) as second:
            page = browser.open_stepper(first)
            choose(page, "n1: Time out", deliver(1, 2), deliver(2, 1))
            page.keyboard.press("k")
            page.context.grant_permissions(["clipboard-read", "clipboard-write"])
            button(page, "Copy link").click()
            notice(page, "Link copied.")
            link = page.evaluate("navigator.clipboard.readText()")
            other = browser.open_stepper(second, link[link.index("#"):])
            equal(*(it.locator(".screen > div").all_inner_texts() for it in (other, page)))
            contains(other.locator("#headline").inner_text(), "VIOLATED")
            equal(page.wrong + other.wrong, [])


@test
def stepper_says_what_is_wrong_with_a_link(browser):
    unknown = base64.urlsafe_b64encode(zlib.compress(b"{}")).decode().rstrip("=")
    with Stepper(browser.programs, "election-2") as stepper:
        for link, reason in (
            ("#run=%%%", "The link is incomplete"),
            ("#configuration=election-3", "of an earlier release"),
            (f"#run={unknown}", "The link cannot be shown: "),
        ):
            page = browser.open_stepper(stepper, link)
            notice(page, reason)
            browser_errors(page)
            equal(page.wrong, [])


@test
def stepper_refuses_garbage(browser):
    whole = corpus("vote-survives-a-crash")
    with Stepper(browser.programs, "election-2") as stepper:
        page = browser.open_stepper(stepper)
        for text, reason in (
            ("", "empty"), (whole[: len(whole) // 2], "truncated"), (whole.replace('"step":2', '"step":9'), "line 3"),
            ("<img src=x onerror=alert(1)>", "pasted: "),
        ):
            paste(page, text)
            page.locator("#wrong").wait_for()
            contains(page.locator("#wrong").inner_text(), reason)
            button(page, "Cancel").click()
        equal(now(page), "Before the first step")
        browser_errors(page)
        equal(page.wrong, [])


@test
def stepper_shows_texts_as_texts(browser):
    command = "<img src=x onerror=alert(1)></text><script>alert(2)</script>"
    with Stepper(browser.programs, "election-2") as stepper:
        page = browser.open_stepper(stepper)
        paste(page, one_server([command], about=command))
        shows(page, f"Step 2 of 2. n1: Client command {command}")
        contains(page.locator("#diagram svg").text_content(), "onerror=alert(1)")
        equal(page.locator("img, main script, .screen script").count(), 0)
        equal(page.wrong, [])


@test
def stepper_jumps_to_a_witness(browser):
    with Stepper(browser.programs, "election-2") as stepper:
        page = browser.open_stepper(stepper)
        witness_of(page, "vote-once")
        notice(page, "This is a shortest run that puts vote-once at risk.")
        check(is_in_window(page, page.locator("#now")), "the run is out of view")
        button(page, f"holds; at risk at step {steps(page)}").wait_for()
        witness_of(page, "reads")
        notice(page, "No run within these bounds puts reads at risk.")
        equal(page.wrong, [])


@test
def stepper_starts_from_a_scenario_and_answers_its_questions(browser):
    with Stepper(browser.programs, "--scenario", "figure-8-c") as stepper:
        page = browser.open_stepper(stepper)
        check(page.locator("#queries li").count() == 7, "every question is listed")
        button(page, "Answer: can n1 leads in 4$").click()
        button(page, "Show a run that decides: can n1 leads in 4$").click()
        notice(page, "This run decides")
        contains(server(page, "n1"), "leader term 4")
        browser.look(page, "stepper-scenario")
        equal(page.wrong, [])


@test
def stepper_shows_the_invariant_of_a_file_and_of_a_trace(browser):
    with Stepper(browser.programs, STALE_LEADER.with_suffix(".toml")) as stepper:
        page = browser.open_stepper(stepper)
        contains(page.locator("#queries").inner_text(), "holds so far")
        paste(page, STALE_LEADER.read_text())
        button(page, "violated at step").wait_for()
        equal(page.locator(".logs .violating").count(), 2)
        browser.look(page, "stepper-invariant")


@test
def replay_page_marks_the_violation_and_spells_out_no_ops(browser):
    with tempfile.TemporaryDirectory() as folder:
        equal(raftcheck(browser, folder, "replay", STALE_LEADER, "--html", "run.html").returncode, 1)
        for width, scheme in LOOKS:
            page = browser.open(f"file://{folder}/run.html", width, scheme)
            browser.look(page, f"replay-{scheme}-{width}")
        equal(page.locator(".logs .violating").count(), 2)
        for part in ("#explanation", "#run"):
            text = page.locator(part).inner_text()
            check("no-op@" in text and not re.search(r"[\s\[]-\d", text), f"{part} has {text!r}")
        page.keyboard.press("k")
        equal(page.locator(".logs .violating").count(), 0)


@test
def stepper_says_that_the_server_is_gone(browser):
    with Stepper(browser.programs, "election-2") as stepper:
        page = browser.open_stepper(stepper)
        stepper.process.kill()
        stepper.process.wait()
        witness_of(page, "nobody-halts")
        notice(page, "Is raftcheck step-through still running?")


# Stateright's Explorer, which the example `explorer` serves.


@contextlib.contextmanager
def explorer(browser, config, *flags):
    command = [browser.programs / "examples/explorer", config, "0", *flags]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            url = re.match(r"http://127\.0\.0\.1:\d+/", process.stdout.readline()).group(0)
            wait(lambda: is_served(url), bool, "is served")
            page = browser.open(url)
            wait(page.locator(".main-flex-left").inner_text, lambda text: "election-safety" in text, "has loaded")
            yield page
        finally:
            process.kill()


@test
def the_explorer_shows_named_properties_readable_states_and_the_diagram(browser):
    with explorer(browser, "figure-3") as page:
        explore(browser, page)


@test
def the_explorer_lists_the_properties_beyond_figure_3_only_on_request(browser):
    for flags in ((), ("--all",)):
        with explorer(browser, "figure-3", *flags) as page:
            equal("Always vote-once" in page.locator(".main-flex-left").inner_text(), bool(flags))


@test
def the_explorer_finds_a_counterexample_to_a_false_invariant(browser):
    with tempfile.TemporaryDirectory() as folder:
        config = pathlib.Path(folder, "false.toml")
        config.write_text('servers = 2\ninvariants = ["n1 commit = 0"]\nbounds = { terms = 1, commands = 0 }\n')
        with explorer(browser, config, "--bounded") as page:
            page.get_by_role("button", name="Run to completion").click()
            found = "Counterexample found: Always query 1: n1 commit = 0"
            wait(page.locator(".main-flex-left").inner_text, lambda text: found in text, "refutes it")


def is_served(url):
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url):
            return True
    except OSError:
        return False


def explore(browser, page):
    left, right = page.locator(".main-flex-left"), page.locator(".main-flex-right")
    contains(left.inner_text(), "Always election-safety")
    contains(left.inner_text(), "Sometimes two-leaders-of-different-terms")
    election = ("n1 election timeout", "lost n1->n3 vote? t1 log start", "n2 <- n1 vote? t1 log start", "n1 <- n2 vote t1")
    for action in ("Init 0", *election):
        left.locator("ul").last.get_by_text(action, exact=True).click()
        wait(left.locator(".is-selected-state").inner_text, lambda text, action=action: text == action, "is taken")
        choices = left.locator("ul").last
        wait(choices.inner_text, bool, "has next steps")
        box = choices.bounding_box()
        check(box["y"] + box["height"] <= page.viewport_size["height"], "the next steps are below the first screen")
    contains(right.inner_text(), "n1 L1 [-1] c0")
    contains(right.locator("svg").text_content(), "vote t1")
    check(right.locator("svg").bounding_box()["height"] > 100, "the diagram is not visible")
    if browser.screenshots:
        page.screenshot(path=browser.screenshots / "explorer.png")
    # Stateright has no icon, and says so with a 404.
    equal([line for line in page.wrong if "404" not in line], [])


def give_up(code, *lines):
    print(*lines, sep="\n", file=sys.stderr)
    sys.exit(code)


def make_report(programs, folder, results=HERE / "results.json"):
    """Makes the page of the gate from stored results, which are those of a shard."""
    command = [programs / "raftgate", "merge", results, "--report", folder]
    made = subprocess.run(command, check=False, capture_output=True, text=True)
    # The stored results have a violation, which is exit code 1.
    if made.returncode != 1:
        give_up(2, "raftgate merge rejected the stored results:", made.stderr)


def run(browser, words):
    chosen = [each for each in TESTS if not words or any(word in each.__name__ for word in words)]
    if not chosen:
        give_up(2, f"no test has {' or '.join(words)} in its name")
    failed = 0
    for each in chosen:
        name = each.__name__.replace("_", " ")
        try:
            each(browser)
            print(f"ok      {name}")
        except Exception as error:  # noqa: BLE001 - the test has failed, whatever it is
            failed += 1
            reason = str(error) if isinstance(error, Failed) else f"{type(error).__name__}: {error}"
            print(f"FAILED  {name}\n        " + reason.strip().replace("\n", "\n        "))
        sys.stdout.flush()
        for context in browser.chromium.contexts:
            context.close()
    print(f"\n{len(chosen) - failed} passed, {failed} failed")
    return 1 if failed else 0


def main():
    parser = argparse.ArgumentParser(description="Tests the pages in Chromium.")
    parser.add_argument("--programs", type=pathlib.Path, default=ROOT / "target/debug", metavar="DIR")
    parser.add_argument("--screenshots", type=pathlib.Path, metavar="DIR", help="write a screenshot of each state")
    parser.add_argument("words", nargs="*", metavar="WORD", help="only tests with one of these in their names")
    options = parser.parse_args()
    for program in ("raftcheck", "raftgate", "examples/explorer"):
        if not (options.programs / program).is_file():
            advice = "Build it: cargo build --bin raftcheck --bin raftgate --example explorer"
            give_up(2, f"{options.programs / program} does not exist.", advice)
    try:
        from playwright.sync_api import Error, sync_playwright
    except ImportError:
        give_up(INCOMPLETE, "INCOMPLETE: Playwright is missing, so nothing was tested.", "Install it: pip install playwright")
    names = ("chromium", "chromium-browser", "google-chrome")
    path = os.environ.get("CHROMIUM") or next(filter(None, map(shutil.which, names)), None)
    if options.screenshots:
        options.screenshots.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as report, sync_playwright() as playwright:
        make_report(options.programs, report)
        # Chromium's sandbox does not work for root.
        arguments = ["--no-sandbox"] if os.geteuid() == 0 else []
        try:
            chromium = playwright.chromium.launch(executable_path=path, args=arguments)
        except Error as error:
            give_up(
                INCOMPLETE, "INCOMPLETE: Chromium does not start, so nothing was tested.",
                "Install it (apt install chromium), or set CHROMIUM to its path.",
                str(error).splitlines()[0],
            )
        code = run(Browser(chromium, options.programs, options.screenshots, report), options.words)
        chromium.close()
    sys.exit(code)


if __name__ == "__main__":
    main()
