"""The rules of the trial, as pure functions of its record. Each yields the breaches that it finds."""

from record import Span

MINUTE = 60
PATIENCE = 15  # of a visitor, whose request may therefore fail that long after the cause has ended
LONGEST_GAP = 10  # between the failures of one outage


def failed_requests(record):
    failures = [one for one in record.failures if not any(map(one.overlaps, record.excuses))]
    for failure in failures[:10]:
        yield f"a request failed at {record.clock(failure.start)}, while no fault was active: {failure.text}"


def lost_orders(record):
    def is_excused(order):
        return any(restore.start <= record.acknowledged[order] <= restore.end <= record.missing[order]
                   for restore in record.restores)

    if lost := sorted(order for order in record.missing if not is_excused(order)):
        yield f"{len(lost)} acknowledged orders are lost, the first from {record.clock(record.acknowledged[lost[0]])}"


def outages(record):
    found = []
    for failure in sorted(record.failures, key=lambda one: one.start):
        if not found or failure.start > found[-1].end + LONGEST_GAP:
            found.append(Span(failure.start, failure.end))
        found[-1].end = max(found[-1].end, failure.end)
    return found


def unreported_outages(record):
    for outage in outages(record):
        for minutes in range(1, int(outage.end - outage.start) // MINUTE + 1):
            due = outage.start + minutes * MINUTE
            for reports, lack in (record.problems, "no problem was listed"), \
                    (record.alerts.values(), "no alert had arrived"):
                # An earlier one is about something else.
                if not any(outage.start - LONGEST_GAP <= one.start <= due <= one.end + PATIENCE for one in reports):
                    yield f"visitors had failed for a minute at {record.clock(due)}, and {lack}"


def breaches(record):
    return [*failed_requests(record), *lost_orders(record), *unreported_outages(record)]


def summary(record):
    long_ones = sum(one.end - one.start >= MINUTE for one in outages(record))
    yield (f"{record.answered} requests answered, {len(record.failures)} failed; {len(record.acknowledged)} orders, "
           f"{len(record.missing)} lost; {long_ones} outages of a minute or more; {len(record.alerts)} alerts")
    for excuse in record.excuses:
        if count := sum(map(excuse.overlaps, record.failures)):
            yield f"excused: {count} failed requests during {excuse.text}"
    yield from record.remarks
