"""Drives the page in a real Firefox: browser.py WHAT ADDRESS FOLDER."""

import functools
import json
import pathlib
import sys
import time

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Page, sync_playwright

from firefox import firefox

WIDTHS = [320, 375, 768, 1280, 2560]
# For a screenshot Playwright adds the style `body {}`. The page refuses it, and names its digest.
SCREENSHOT_STYLE = "sha256-YjaKGiklmzC6wjXA513HAMmzus8VE61XCOT+SmwNZWA="


def visit(browser, address):
    """A page of a browser that was let in, and everything that went wrong in it."""
    page = browser.new_context(viewport={"width": 1180, "height": 760}).new_page()
    page.wrong = []
    page.on("pageerror", lambda error: page.wrong.append(str(error)))
    page.on("console", lambda said: said.type == "error" and page.wrong.append(said.text))
    failed = lambda answer: answer.status >= 400 and answer.status != 422  # a form that the server refused
    page.on("response", lambda answer: failed(answer) and page.wrong.append(f"{answer.status} {answer.url}"))
    page.goto(address)
    # The first page waits until every plan was examined.
    page.wait_for_selector("#plans", timeout=120_000)
    page.set_default_timeout(30_000)
    return page


def mouse(page, folder):
    """The whole way by clicks, with a picture of each page."""
    picture = lambda name: page.screenshot(path=folder / f"{name}.png")
    page.wait_for_selector("text=Looking for pull requests", state="detached")
    picture("plans")
    page.set_viewport_size({"width": 1280, "height": 900})
    page.click("text=spring-release")
    page.wait_for_selector("article.plan")
    picture("plan")
    assert page.locator("details.change .field").first.is_visible()
    page.click("text=Approve…")
    page.fill("#answer", "report-archiv")
    page.click("text=Sign the approval")
    page.wait_for_selector("text=declined: nothing was signed")
    page.click("text=Back")
    page.click("text=Approve…")
    page.fill("#answer", "report-archive")
    page.fill("#reason", "The archive was copied yesterday.")
    page.set_viewport_size({"width": 1180, "height": 640})
    picture("approve")
    page.click("text=Sign the approval")
    page.wait_for_selector("text=Approved by alice")
    page.click("text=Show the plan")
    page.click("text=Apply…")
    page.click("text=Apply this plan")
    page.wait_for_selector("text=Show the receipt")
    page.click("text=Show the receipt")
    page.click(".receipt summary")
    page.wait_for_selector("text=shop/web.yaml")
    picture("history")


def reach(page, text):
    """Tabs to what has this text, or this name."""
    for _ in range(80):
        page.keyboard.press("Tab")
        found = page.evaluate(
            "() => { const at = document.activeElement; if (at === document.body) return ''; const label = at.labels && at.labels[0];"
            " return [at.textContent, at.id, at.name, label ? label.textContent : ''].join(' ') }"
        )
        if text in found:
            return
    raise AssertionError(f"no way to {text!r} by the keyboard")


def keyboard(page, _):
    """The same without a mouse."""
    press = lambda text: (reach(page, text), page.keyboard.press("Enter"))
    press("scale-web")
    page.wait_for_selector("article.plan")
    reach(page, "Deployment shop/web")
    was = page.evaluate("() => document.activeElement.parentElement.open")
    page.keyboard.press("Enter")
    assert page.evaluate("() => document.activeElement.parentElement.open") != was
    press("Approve…")
    page.wait_for_selector("#reason")
    reach(page, "Reason")
    page.keyboard.type("read it")
    press("Sign the approval")
    page.wait_for_selector("text=Approved by alice")
    press("Show the plan")
    page.wait_for_selector("text=Apply…")
    press("Apply…")
    page.wait_for_selector("text=Apply this plan")
    press("Apply this plan")
    page.wait_for_selector("text=Show the receipt")


def everywhere(page, folder, scheme):
    """Every page, narrow and wide: nothing is cut off, and axe-core has nothing to say."""
    assert page.evaluate(f"() => matchMedia('(prefers-color-scheme: {scheme})').matches")
    root = page.url
    plans = page.eval_on_selector_all(".plans h2 a", "all => all.map(one => one.href)")
    decide = [f"{plans[0]}/approve", f"{plans[0]}/reject"]
    axe = Axe()
    for width in WIDTHS:
        page.set_viewport_size({"width": width, "height": 900})
        for address in [root, *plans, *decide, f"{root}history"]:
            page.goto(address)
            assert page.title() != "owned", "a plan ran a script"
            name = f"{scheme}-{width}-{address.rstrip('/').split('/')[-1]}"
            page.screenshot(path=folder / f"{name}.png")
            wide = page.evaluate("() => document.documentElement.scrollWidth")
            assert wide <= width, f"{name} is {wide} pixels wide"
            overflowing = page.eval_on_selector_all(
                ".node", "all => all.filter(one => one.getBBox().width > one.querySelector('rect').getBBox().width)"
            )
            assert not overflowing, f"{name}: a label is wider than its box"
            cut = page.eval_on_selector_all(".graph svg", "all => all.some(one => one.getBoundingClientRect().right > innerWidth)")
            assert not cut, f"{name}: the graph does not fit"
            if width == 375 and page.locator(".graph").count():
                drawn = page.locator(".graph svg:visible .node").first.bounding_box()["width"]
                assert drawn >= 200, f"{name}: the graph is shrunk"
            if width == 1280 and address in plans:
                first = page.locator("details.change > summary").first.bounding_box()
                assert first["y"] + first["height"] <= 720, f"{name}: the first change is below the first screen"
            if width in (320, 1280):
                found = axe.run(page).response["violations"]
                told = [(one["id"], one["nodes"][0]["html"][:200], one["nodes"][0]["failureSummary"]) for one in found]
                assert not told, f"{name}: {json.dumps(told, indent=1)}"


def pull_request(page: Page, folder: pathlib.Path) -> None:
    """From the list to the signature of a pull request, with each page on a desk and on a phone."""

    def look(name: str) -> None:
        for width in (390, 1280):
            page.set_viewport_size({"width": width, "height": 900})
            page.screenshot(path=folder / f"{name}-{width}.png", full_page=True)
            assert page.evaluate("() => document.documentElement.scrollWidth") <= width, f"{name} is too wide"
            if name == "request":
                parts = ["text=Changed since your approval", "details.change", "#files", "text=Approve…", "text=To allow this"]
                tops = [page.locator(part).first.bounding_box()["y"] for part in parts]
                assert tops == sorted(tops), f"{parts} stand at {tops}"
        found = Axe().run(page).response["violations"]
        assert not found, f"{name}: {[(one['id'], one['nodes'][0]['html'][:200]) for one in found]}"

    page.wait_for_selector(".plans h3 a")
    look("list")
    page.click(".plans h3 a")
    page.wait_for_selector("article.plan")
    look("request")
    page.click("text=Approve…")
    page.fill("#answer", "yes")
    page.click("text=Sign the approval")
    page.wait_for_selector("text=declined: nothing was signed")
    page.fill("#answer", "data")
    look("form")
    page.click("text=Sign the approval")
    page.wait_for_selector("text=Approved by alice")
    look("signed")


def large(page, folder):
    """A plan with thousands of changes: how long it takes until it is there, and whether it scrolls smoothly."""
    page.set_default_timeout(120_000)
    address = page.eval_on_selector(".plans h2 a", "one => one.href")
    shown = "() => new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))"
    loads = []
    for _ in range(3):
        page.goto("about:blank")
        began = time.monotonic()
        page.goto(address, wait_until="load")
        page.evaluate(shown)
        loads.append(round(time.monotonic() - began, 3))
    page.screenshot(path=folder / "large.png")
    elements = page.locator("*").count()
    frames = page.evaluate(
        """() => new Promise(done => {
            const times = []; let last = performance.now();
            const step = now => {
                times.push(now - last); last = now;
                scrollBy({top: 100, behavior: 'instant'});
                times.length < 120 ? requestAnimationFrame(step) : done(times.slice(1));
            };
            requestAnimationFrame(step);
        })"""
    )
    frames.sort()
    began = time.monotonic()
    page.fill(".filter", "-0499")
    page.wait_for_function("() => document.querySelector('.found').textContent.startsWith('1 of ')")
    found = time.monotonic() - began
    print(json.dumps({"first": loads[0], "loaded": min(loads), "frame": round(frames[len(frames) // 2], 1),
                      "slow": round(frames[int(len(frames) * 0.95)], 1), "found": round(found, 3), "elements": elements}))


def main():
    what, address, folder = sys.argv[1:]
    parts = {
        "mouse": mouse,
        "keyboard": keyboard,
        "light": functools.partial(everywhere, scheme="light"),
        "dark": functools.partial(everywhere, scheme="dark"),
        "large": large,
        "pull-request": pull_request,
    }
    with sync_playwright() as playwright, firefox(playwright, "dark" if what == "dark" else "light") as browser:
        page = visit(browser, address)
        parts[what](page, pathlib.Path(folder))
        wrong = [text for text in page.wrong if SCREENSHOT_STYLE not in text]
        assert not wrong, wrong


main()
