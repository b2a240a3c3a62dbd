"""Uses pages as a reader would, on a desktop and on a phone: browser.py MARKUP FAILURE.html LARGE.html OTHER.html..."""
import shutil
import sys

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

markup, failure_page, large_page, *other_pages = sys.argv[1:]
failures = 0


class Page:
    def __init__(self, browser, path, name, width):
        self.browser, self.name, self.width = browser, f"{name} at {width} pixels", width
        browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                {"width": width, "height": 844, "deviceScaleFactor": 1, "mobile": False})
        browser.get("file://" + path)

    def expect(self, what, holds, seen=""):
        global failures
        failures += not holds
        print(f"ok {self.name}: {what}" if holds else f"not ok {self.name}: {what}\n    {seen}", flush=True)

    def value(self, expression):
        return self.browser.execute_script("return " + expression)

    def reach(self, selector):
        element = self.browser.find_element(By.CSS_SELECTOR, selector)
        self.browser.execute_script("arguments[0].scrollIntoView({block: 'center', behavior: 'instant'})", element)
        return element

    def type(self, selector, *keys):
        self.reach(selector).send_keys(Keys.CONTROL, "a", Keys.NULL, Keys.DELETE, *keys)

    def unfold(self, section):
        if not self.texts(section + " > [open]"):
            self.reach(section + " summary").click()

    def texts(self, selector):
        return self.value(f"[...document.querySelectorAll('{selector}')].map(it => it.textContent)")

    def shown(self):
        return [float(self.value(f"document.getElementById('timeline').dataset.{end}")) for end in ("from", "to")]

    def picture(self):
        return self.browser.execute_async_script("""requestAnimationFrame(() => requestAnimationFrame(() =>
            arguments[0]([...document.querySelectorAll('#timeline > canvas')].filter(it => it.height).map(it => it.toDataURL()))))""")


def check_zoom(page):
    page.reach("#zoom-all").click()
    (start, end), before = page.shown(), page.picture()
    page.reach("#zoom-in").click()
    low, high = page.shown()
    page.expect("zooming halves the time shown", abs(2 * (high - low) - (end - start)) < 1e-6, (low, high))
    page.expect("and redraws every panel", before and all(a != b for a, b in zip(before, page.picture())))
    canvas = page.reach("#timeline > canvas")
    ActionChains(page.browser).click_and_hold(canvas).move_by_offset(-40, 0).release().perform()
    page.expect("dragging moves to a later time", page.shown()[0] > low, page.shown())


def check_filter(page):
    page.unfold("#history")
    for wanted, other in ("write", "read"), ("read", "write"):
        page.type("#history-filter", wanted)
        rows = page.texts("#history tbody code")
        page.expect(f"filtering leaves each {wanted}", rows and all(other not in row for row in rows), rows[:5])
    page.type("#history-filter", "no-such-word(")
    page.expect("a filter may match nothing", not page.texts("#history tbody tr"))


def check_jumped_to(page, what, op):
    cells = page.texts("#history tr.selected td")
    low, high = page.shown()
    page.expect(what, cells and cells[0] == f"#{op}" and low <= float(cells[1]) <= high < low + 3, (cells, low, high))


def check_failure(page):
    bottom = page.value("document.querySelector('#opening ol').getBoundingClientRect().bottom")
    if page.width == 1280:
        page.expect("the story is on the first screen", bottom <= 844, bottom)
    page.expect("the picture is drawn", page.value("document.querySelector('#opening canvas').style.height"))
    page.expect("the history and the logs are folded", not page.texts("#history > [open], #logs > [open]"))
    page.expect("the history opens at the offending operations", page.texts("#history tr.offending"))
    page.reach("#zoom-all").click()
    link = page.reach("#opening a[data-op]")
    link.click()
    check_jumped_to(page, "the story leads to an operation", link.get_attribute("data-op"))
    page.unfold("#logs")
    page.type("#logs-filter", "onerror")
    for place in "#opening", "#history", "#logs":
        page.expect(f"markup is text in {place}", markup in page.texts(place)[0])
    page.expect("filtering leaves the log lines that match", all(markup in it for it in page.texts("#logs tbody tr")))
    page.expect("and no markup ran", page.value("!window.hacked && !document.querySelector('img')"))


def check_tables(page):
    page.value("document.querySelectorAll('details').forEach(it => it.open = true)")
    page.picture()
    cut = page.value("""[...document.querySelectorAll('.wide td')].filter(cell => cell.scrollWidth > cell.clientWidth + 1 ||
        cell.getBoundingClientRect().right > cell.closest('.wide').getBoundingClientRect().right + 1)
        .map(cell => cell.textContent)""")
    page.expect("no table cuts a cell", page.texts(".wide td") and not cut, cut[:5])
    page.expect("each cell of a wrapped row has its label", not page.texts(".wrapped td:not([data-label])"))


def check_page(page, op):
    check_zoom(page)
    check_filter(page)
    page.type("#history-goto", str(op), Keys.ENTER)
    check_jumped_to(page, f"going to operation {op} shows it", op)
    check_tables(page)
    width = page.value("document.documentElement.scrollWidth")
    page.expect("nothing is wider than the screen", width <= page.width, width)
    console = page.browser.get_log("browser")
    page.expect("the console is empty", not console, console)
    page.browser.execute_script("setTimeout(() => { throw Error('planted') })")
    page.picture()
    page.expect("and would show an error", "planted" in str(page.browser.get_log("browser")))


options = webdriver.ChromeOptions()
for argument in "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-proxy-server", \
        "--disable-background-networking", "--disable-component-update", "--host-resolver-rules=MAP * ~NOTFOUND":
    options.add_argument(argument)
options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
with webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options) as chromium:
    chromium.set_script_timeout(600)
    for pixels in 1280, 390:
        failure = Page(chromium, failure_page, "a failure", pixels)
        check_failure(failure)
        check_page(failure, 17)
        check_page(Page(chromium, large_page, "a large run", pixels), 99000)
        for path in other_pages:
            check_tables(Page(chromium, path, path.split("/")[-1], pixels))
sys.exit(failures > 0)
