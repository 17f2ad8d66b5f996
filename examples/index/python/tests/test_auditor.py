"""Which result the auditor reports, and to whom."""

import pytest
from auditor import UNREPORTED, serve
from replay import Refused, Replay, agreed, describe

REPLAY = Replay("byz", "membership", ["http://a"], 0, [])
PASSED = {"result": "passed", "equalResponses": 1}


@pytest.mark.parametrize(
    ("results", "faults", "expected", "replays"),
    [
        ("wrong", 0, "wrong", 1),
        ("undecided", 0, "undecided", 1),
        ("wrong passed passed passed", 1, "passed", 3),
        ("passed wrong wrong wrong", 1, "wrong", 3),
        ("undecided undecided passed passed", 1, "passed", 4),
        ("passed undecided undecided undecided", 1, "undecided", 4),
        ("passed wrong", 1, "undecided", 2),
    ],
)
def test_a_result_needs_f_plus_one_gateways(results, faults, expected, replays):
    audits = iter([{"result": result} for result in results.split()])
    assert agreed(audits, faults)["result"] == expected
    assert len(results.split()) - len(list(audits)) == replays


def test_a_gateway_that_shortens_the_log_does_not_shorten_the_report():
    assert agreed([PASSED | {"leaves": it} for it in (9, 2)], 1)["leaves"] == 9
    assert "no pass" in describe(agreed([PASSED], 1))


class Inbox:
    name = "a"

    def __init__(self, complaints):
        self.open, self.reports = complaints, []

    def complaints(self, provider, gateways):
        return self.open

    def report(self, report):
        self.reports.append(report)
        return []


def test_a_forged_complaint_affects_only_the_index_that_sent_it():
    def audit(checkpoints):
        if "forged" in checkpoints:
            raise Refused("too few members have signed it")
        return PASSED

    lying, honest = Inbox({"1": "forged"}), Inbox({"2": "genuine"})
    assert [serve(it, REPLAY, "app", audit) for it in (lying, honest)] == [UNREPORTED, 0]
    assert lying.reports == []
    assert [it["complaints"] for it in honest.reports] == [["2"]]
