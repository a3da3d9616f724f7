"""The events that the team causes. Each takes the Year."""

import contextlib
import signal
import subprocess
import time

from team import Breach

PLAYBOOK = """
play: release
vars: {version: {required: true}}
steps:
  - check: {instances: shop-web, state: ready}
  - deploy: {service: shop, version: "{{version}}"}
  - wait: {http: {service: shop-web, port: http, path: /healthz}, timeout: 60s}
  - verify: {service: shop}
  - restart: {targets: [prices]}
"""


def new_deploy(year, flaw=""):
    version, image = year.world.build_shop(flaw)
    return version, f"deploy shop {version} --image {image}"


def run_sql(year, text):
    year.operator().run("run --stdin postgres -- psql -v ON_ERROR_STOP=1 shop",
                        meanwhile=lambda process: process.stdin.write(text))


def expect_served(year, key, *values):
    if (seen := year.on_call.served(key)) != set(values):
        raise Breach(f"visitors see the {key} {seen}, in place of {values}")


def pipeline_release(year):
    year.version, line = new_deploy(year)
    year.change(year.world.pipeline, line)


def operator_release(year):
    year.version, line = new_deploy(year)
    year.change(year.operator(), line)


def prices_release(year):
    year.change(year.operator(), "deploy prices {} --from {}".format(*year.world.build_prices()))


def scaling(year):
    operator = year.operator()
    with operator.edit("services/shop.yaml") as keys:
        keys["place"]["count"] = year.random.choice(sorted(set("234") - {keys["place"]["count"]}))
    year.change(operator, "apply")


def two_releases_at_once(year):
    with year.meanwhile(pipeline_release):
        prices_release(year)


def scaling_during_a_release(year):
    with year.meanwhile(pipeline_release):
        scaling(year)


def release_that_does_not_start(year):
    flaw = year.random.choice(["web", "worker", "migrate"])
    year.world.pipeline.run(new_deploy(year, flaw)[1], expect=[3])


def release_with_errors(year):
    with year.disturbance("a release that answers with errors"):
        year.world.pipeline.run(new_deploy(year, "errors")[1], expect=[3])


def release_that_fails_later(year):
    version, line = new_deploy(year, "late-errors")
    year.world.pipeline.run(line)
    with year.disturbance("a release that fails after its rollout"):
        run_sql(year, f"insert into triggers values ('{version}')")
        year.let_it_last(time.time())


def rollback(year):
    year.world.pipeline.run(new_deploy(year)[1])
    year.operator().run("rollback shop")


def canary(year):
    version, line = new_deploy(year)
    year.world.pipeline.run(f"{line} --canary-only")
    prices_release(year)
    expect_served(year, "version", year.version, version)
    if year.random.random() < 0.5:
        year.operator().run("rollback shop")
    else:
        year.operator().run(f"deploy shop {version}")
        year.version = version


def new_payment_key(year):
    """The old key works until the event is over."""
    key = year.world.secrets["PAYMENT_KEY"] = f"key-{year.random.getrandbits(64)}"
    year.world.outside.accepted_keys.add(key)
    year.change(year.operator(), "apply")


def new_database_password(year):
    password = f"pass/{year.random.getrandbits(64)}"
    with year.disturbance("a new password for the database, which restarts"):
        run_sql(year, f"alter role web password '{password}'")
        year.world.secrets["DB_PASSWORD"] = password
        year.operator().run("apply")


def branch_and_revert(year):
    author, colleague = year.random.sample(year.world.operators, 2)
    author.pull().git("checkout -b sale")
    with author.edit("services/shop.yaml") as keys:
        keys["processes"]["web"]["env"]["BANNER"] = "sale"
    author.run("restart shop-web")
    pipeline_release(year)
    expect_served(year, "banner", "plain")
    author.git("checkout main", "merge sale", "push")
    author.run("apply")
    expect_served(year, "banner", "sale")
    colleague.pull().git("revert --no-edit HEAD", "push")
    colleague.run("apply")
    author.run("restart shop-worker")  # from a checkout that is now outdated
    pipeline_release(year)
    expect_served(year, "banner", "plain")


def playbook(year):
    operator = year.operator()
    year.version, image = year.world.build_shop()
    (operator.home / "release.yaml").write_text(PLAYBOOK)
    operator.run(f"release add shop {year.version} --image {image}")
    operator.run(f"play release.yaml -e version={year.version}")


def ctrl_c(year):
    def interrupt(process):
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(year.random.uniform(2, 12))
        process.send_signal(signal.SIGINT)

    version, line = new_deploy(year)
    done = year.random.choice([year.operator(), year.world.pipeline]).run(line, [0, 130], interrupt)
    year.version = version if done.returncode == 0 else None
    year.on_call.repair()


EVENTS = [two_releases_at_once, scaling_during_a_release, release_that_does_not_start, release_with_errors,
          release_that_fails_later, rollback, canary, new_payment_key, new_database_password, branch_and_revert,
          playbook, ctrl_c]
# Those that a fault may strike, because they can be repeated.
REPEATABLE = [pipeline_release, operator_release, prices_release, scaling, new_payment_key]
