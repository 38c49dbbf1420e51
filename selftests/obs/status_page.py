"""Drives the status page in headless Chromium for status_page.sh, and prints TAP."""
import json
import os
import signal
import sys
from pathlib import Path
from urllib.request import urlopen

from selenium import webdriver
from selenium.common.exceptions import TimeoutException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.support.ui import WebDriverWait

follower, victim_pid, mount = sys.argv[1:]
options = webdriver.ChromeOptions()
for argument in ("--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
                 "--window-size=1200,1100", f"--user-data-dir={Path.cwd()}/chromium"):
    options.add_argument(argument)
options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
checks = 0


def check(what, holds):
    global checks
    checks += 1
    try:
        WebDriverWait(browser, 90).until(lambda _: holds())
        print(f"ok {checks} - {what}", flush=True)
    except TimeoutException:
        print(f"not ok {checks} - {what}\n# {texts('body')}", flush=True)


def texts(selector):
    return browser.execute_script(
        "return [...document.querySelectorAll(arguments[0])].map((e) => e.innerText)", selector)


def writing_shows():
    with open(f"{mount}/load", "wb") as file:
        file.write(os.urandom(32 << 20))
        os.fsync(file.fileno())
    return "MiB/s" in texts("#throughput .scale")[0]


def large_cluster() -> dict[str, object]:
    """The server's own document, with the tables and the health of 200 servers."""
    with urlopen(f"{follower}/status.json") as reply:
        status: dict[str, object] = {**json.load(reply), "load": None}
    space = {"placement": "in", "total_bytes": 61 << 40, "free_bytes": 12 << 40}
    nodes = [{"id": 24 * i, "name": f"store{i + 1}", "address": f"10.0.0.{i + 1}:9510", "role": "storage",
              "up": i != 149, **space} for i in reversed(range(200))]
    targets = [{"id": i, "node": i - i % 24, "up": i // 24 != 149, "device": f"/dev/nvme{i % 24}n1", **space}
               for i in range(4800)]
    members = [{"name": name, "address": f"{name}:9510", "state": state}
               for name, state in (("store1", "leader"), ("store2", "follower"), ("store150", "down"))]
    status["cluster"] = {"nodes": nodes, "targets": targets, "shards": [
        {"id": i, "up": True, "leader": "store1:9510", "members": members} for i in range(2)]}
    survival = {"writes": {"drives": 1, "nodes": 1, "racks": 0}, "data": {"drives": 2, "nodes": 2, "racks": 1}}
    status["health"] = {
        "state": "degraded", "problems": ["server store150 is down"], "warnings": ["the cluster is nearly full"],
        "tolerance": {**survival, "layouts": {"4+2": survival}, "shards": {"0": survival}},
        "mirrors": {"count": 1, "ends": [{"path": "/copy", "role": "replica", "rounds": 0}]},
        "latency": {"drives": [{"node": 168, "target": 170, "latency_us": 31_000_000, "state": "hung"}],
                    "links": [{"node": 0, "peer": 48, "small_us": 900, "large_us": 260_000, "state": "slow"}]}}
    return status


with webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options) as browser:
    browser.get(f"{follower}/status")
    check("health", lambda: texts("#health") == ["healthy"])
    check("three nodes", lambda: texts("#nodes td:nth-child(5)") == ["up"] * 3)
    check("three targets", lambda: texts("#targets td:nth-child(3)") == ["up"] * 3)
    check("capacity", lambda: "used of" in texts("#capacity")[0])
    check("recovery", lambda: texts("#recovery") == ["idle"])
    check("the S3 backlog", lambda: " objects, " in texts("#s3")[0])
    check("a client's name is text", lambda: not texts("img") and
          [name.endswith(mount) for name in texts("#clients td:nth-child(2)")] == [True])
    check("a write shows in the throughput", writing_shows)
    check("the load names its client, as text", lambda: not texts("img") and
          [name.endswith(mount) for name in texts("#load-clients td:first-child")] == [True])
    check("and its user and job", lambda: "0" in texts("#load-users td:first-child") and
          "1" in texts("#load-jobs td:last-child"))
    check("and the total throughput", lambda: writing_shows() and "MiB/s written" in texts("#load-total")[0])
    check("and in the latency", lambda: texts("#latency .scale")[0] != "peak 0.00 ms")
    check("the plots have lines", lambda: browser.execute_script(
        "return [...document.querySelectorAll('polyline')].every((p) => p.points.length > 2)"))
    errors = [e for e in browser.get_log("browser") if e["level"] == "SEVERE" and "favicon" not in e["message"]]
    check(f"the browser logged nothing: {errors}", lambda: not errors)
    browser.save_screenshot("status.png")
    os.kill(int(victim_pid), signal.SIGSTOP)
    check("a server that stops is shown as down", lambda: "down" in texts("#nodes td"))
    check("its node and target are highlighted", lambda: len(texts("tr.faulty")) == 2)
    check("the start of rebuilding is announced", lambda: "rebuilding starts in" in texts("#recovery")[0])
    check("its space does not count as used", lambda: " MiB used of" in texts("#capacity")[0])
    check("with a problem", lambda: texts("#problems li") and texts("#health") == ["degraded"])
    os.kill(int(victim_pid), signal.SIGCONT)
    check("no file is damaged", lambda: not browser.find_element("id", "damage").is_displayed())
    damage = {"damaged_files": 2, "files": [{"inode": 7, "state": "<img src=x>"}]}
    shown = browser.execute_script(
        "showFiles({health: arguments[0]}); return document.getElementById('damage').innerText", damage)
    check("damaged files are listed, as text", lambda: "<img src=x>" in shown and "1 more" in shown)
    browser.execute_script("const status = arguments[0]; "
                           "window.fetch = async () => new Response(JSON.stringify(status))", large_cluster())
    check("200 nodes are counted", lambda: texts("#node-tally") == ["199 up, 1 down"])
    check("the one that is down comes first, and then natural order", lambda: texts("#nodes td:first-child") ==
          ["store150", *(f"store{i}" for i in range(1, 12))])
    check("4,800 targets fit a few screens", lambda: browser.execute_script("return document.body.scrollHeight") < 3000)
    check("faults and warnings are apart", lambda: (texts("#problems li"), texts("#warnings li")) ==
          (["server store150 is down"], ["the cluster is nearly full"]))
    check("only the member that is down reads as down", lambda: texts("#shards td")[4:6] ==
          ["store1, store2", "store150: down"])
    check("a replica without a round is not ok", lambda: texts("#mirrors .warning td")[2:3] == ["no complete copy yet"])
    check("each layout says what it survives", lambda: texts("#tolerance td")[3:6] ==
          ["4+2 files", "1 drive or 1 node or 0 racks", "2 drives or 2 nodes or 1 rack"])
    check("a hung drive is named", lambda: texts("#drives .faulty td") == ["store8", "170", "31 s", "hung"])
    check("so is a slow link", lambda: texts("#links .warning td")[:2] == ["store1", "store3"])
    browser.set_window_size(1200, 2500)
    browser.save_screenshot("large.png")
    browser.find_element("css selector", "#nodes + button").click()
    check("a table can be expanded", lambda: len(texts("#nodes td:first-child")) == 200)
    browser.refresh()
    check("the page loads again", lambda: len(texts("#nodes td:first-child")) == 3)
    browser.set_network_conditions(offline=True, latency=0, throughput=0)
    check("stale values are marked", lambda: texts("#health") == ["no answer"])
print(f"1..{checks}")
