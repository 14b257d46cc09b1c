"""Plugin of pytest. It writes each test's outcome to SUITE_REPORT, and skips tests that would connect elsewhere."""
import json
import os
import sys

import pytest

NODE = ("127.0.0.1", int(os.environ["SUITE_PORT"]))
outcomes = {}


def stay_with_the_node(event, arguments):
    if event in ("socket.getaddrinfo", "socket.connect"):
        address = arguments[1] if event == "socket.connect" else arguments
        if tuple(address[:2]) != NODE:
            pytest.skip(f"it would connect to {address[:2]}")


sys.addaudithook(stay_with_the_node)


def pytest_runtest_logreport(report):
    # A test has a report for its set-up, its call and its clean-up. The first that has not passed counts.
    name = report.nodeid.split("/", report.nodeid.split("::")[0].count("/"))[-1]
    if name not in outcomes or outcomes[name]["status"] == "passed":
        outcomes[name] = {"name": name, "status": report.outcome, "message": report.longreprtext}


def pytest_sessionfinish(exitstatus):
    if exitstatus in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED):
        with open(os.environ["SUITE_REPORT"], "w") as file:
            json.dump(list(outcomes.values()), file)
