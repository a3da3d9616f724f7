"""A year of operations on test hosts, or a fleet's bad days, judged by clients. See README.md."""

import argparse
import random
import signal
import sys
import traceback
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "e2e/support"))

import backup_events  # noqa: E402
import bad_days  # noqa: E402
import changes  # noqa: E402
import host_events  # noqa: E402
import judge  # noqa: E402
import sabotage  # noqa: E402
import trouble  # noqa: E402
from harness import BUILD_DIR, namespaces_permitted  # noqa: E402
from record import Record  # noqa: E402
from visitors import Visitors  # noqa: E402
from world import World  # noqa: E402
from year import Year  # noqa: E402

EVENTS = changes.EVENTS + host_events.EVENTS + trouble.EVENTS + backup_events.EVENTS
BY_NAME = {event.__name__: event for event in EVENTS + sabotage.EVENTS}


def run_year(record, seed, events):
    """Returns the breaches."""
    breaches = []
    with World(record) as world:
        world.set_up()
        with Visitors(world) as visitors:
            try:
                (year := Year(world, visitors)).check()
                for event in events:
                    year.live_through(event, seed)
            except Exception as breach:
                record.note(traceback.format_exc())
                breaches.append(str(breach) or repr(breach))
        if breaches := breaches + judge.breaches(record):
            for line in "-v status", "history", "events", "logs clusterctl-master -n 300", "logs shop", "logs postgres":
                world.operators[0].pull().run(line, expect=None)
    for line in judge.summary(record):
        record.say(line)
    return breaches


def main():
    parser = argparse.ArgumentParser(prog="./dev trial", description=__doc__)
    parser.add_argument("seed", nargs="?", type=int, default=random.randrange(1_000_000), metavar="SEED")
    parser.add_argument("--fleet", action="store_true", help="run the fleet's bad days in place of the year")
    run, every, by_name = ((bad_days.run, bad_days.EVENTS * 2, bad_days.BY_NAME) if "--fleet" in sys.argv
                           else (run_year, EVENTS, BY_NAME))
    parser.add_argument("--only", nargs="+", choices=by_name, default=[], metavar="EVENT",
                        help="run only these, in this order: " + ", ".join(by_name))
    options = parser.parse_args()
    if not namespaces_permitted():
        sys.exit("trial: the test hosts need root and permission to create namespaces")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job's commands would inherit "ignore"
    events = [by_name[name] for name in options.only] or random.Random(options.seed).sample(every, len(every))
    with open(Path(BUILD_DIR, f"trial-{options.seed}.log"), "w", buffering=1) as log:
        record = Record(log)
        record.say(f"seed {options.seed}; every command and its output go to {log.name}")
        breaches = run(record, options.seed, events)
        for breach in breaches:
            record.say(f"FAILED: {breach}")
        record.say(f"seed {options.seed} {'failed' if breaches else 'passed'}")
    sys.exit(1 if breaches else 0)


if __name__ == "__main__":
    main()
