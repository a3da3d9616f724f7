"""One deliberate fault for each rule. They run only by name, to show that the trial can fail."""

import time

import changes
from record import Span


def drop_a_request(year):
    year.version, line = changes.new_deploy(year, "one-error")
    year.world.pipeline.run(line)


def delete_an_order(year):
    changes.run_sql(year, "delete from orders where number = 1")


def silence_an_outage(year):
    year.record.alerts["unrelated"] = Span(year.record.start)
    year.operator().run("alerts silence 1h --reason sabotage")
    with year.disturbance("an outage without alerts"):
        changes.run_sql(year, "alter table orders rename to hidden")
        year.let_it_last(time.time())
        changes.run_sql(year, "alter table hidden rename to orders")


def leave_an_edit_undeployed(year):
    with year.operator().edit("services/prices.yaml") as keys:
        keys["place"]["count"] = "3"


EVENTS = [drop_a_request, delete_an_order, silence_an_outage, leave_an_edit_undeployed]
