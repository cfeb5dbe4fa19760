"""Tests the manual in Chromium. Run build.py first."""

import shutil

import pytest
from build import ROOT, SITE, appendix, repository
from playwright.sync_api import sync_playwright

# A query, and the pages of which one has to be its first result.
QUERIES = {
    "idempotency": ["impl/checked-raft/CALLS", "impl/kv/API"],
    "rollback": ["docs/upgrading", "impl/checked-raft/VALUES"],
    "backup": ["docs/operate/backup"],
    "linearizable read": ["impl/checked-raft/CALLS", "impl/kv/API"],
    "compaction": ["docs/operate/disks"],
    "backpressure": ["impl/checked-raft/CALLS"],
    "TLS": ["docs/operate/tls"],
    "Kubernetes": ["docs/operate/clusters"],
    "counterexample": ["docs/notation"],
    "symmetry": ["specs/searches"],
    "split brain": ["docs/operate/split-brain"],
    "exactly once": ["impl/checked-raft/CALLS"],
    "add node": ["docs/operate/members"],
    "corruption": ["docs/operate/disks"],
    "slow disk": ["docs/operate/slowness"],
    "invariant": ["docs/your-own-invariant", "docs/query-language"],
    "migrate": ["impl/checked-raft/MIGRATING"],
    "changelog": ["docs/release-notes"],
    "troubleshooting": ["docs/troubleshooting", "docs/results"],
}


@pytest.fixture(scope="module")
def tab():
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("google-chrome") or shutil.which("chromium"))
        yield browser.new_page(viewport={"width": 400, "height": 800})


@pytest.mark.parametrize("query", QUERIES)
def test_the_first_result_of_a_search_explains_the_term(tab, query):
    tab.goto(f"{SITE.as_uri()}/index.html?search={query}")
    first = tab.locator("#mdbook-searchresults a").first.get_attribute("href")
    assert first.split(".html")[0] in QUERIES[query]


def test_the_appendix_is_searched_and_ranked_last(tab):
    tab.goto(f"{SITE.as_uri()}/index.html?search=kraft")
    links = tab.locator("#mdbook-searchresults a")
    links.first.wait_for()
    in_appendix = [link.get_attribute("href").split(".html")[0] in appendix() for link in links.all()]
    assert in_appendix == sorted(in_appendix)
    assert set(in_appendix) == {False, True}


def test_no_page_is_wider_than_a_phone(tab):
    def overflows(page):
        tab.goto((SITE / page).with_suffix(".html").as_uri())
        return tab.locator("main").evaluate("main => main.scrollWidth > main.clientWidth")

    pages = [page for page in sorted(repository()) if page.suffix == ".md" and not (ROOT / page).is_symlink()]
    assert [page for page in pages if overflows(page)] == []
