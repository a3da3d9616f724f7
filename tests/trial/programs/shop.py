#!/usr/bin/python3
"""The trial's application: `shop web`, `worker`, `report` or `migrate`. The image's FLAW makes it a bad release."""

import http.server
import json
import os
import queue
import signal
import sys
import threading
import urllib.request

import psycopg2

FLAW, VERSION = os.environ.get("FLAW", ""), os.environ["RELEASE"]
stopping, idle_connections = threading.Event(), queue.LifoQueue()


def sql(text, *values):
    """Each statement can be repeated, so one that finds its pooled connection dead takes another."""
    while True:
        try:
            connection, is_new = idle_connections.get_nowait(), False
        except queue.Empty:
            connection = psycopg2.connect(os.environ["DATABASE_URL"], connect_timeout=10)
            connection.autocommit = is_new = True
        try:
            with connection.cursor() as cursor:
                cursor.execute(text, values)
                rows = [row[0] for row in cursor] if cursor.description else []
            idle_connections.put(connection)
            return rows
        except psycopg2.OperationalError:
            if is_new:
                raise


def call(url):
    with urllib.request.urlopen(url, timeout=10) as response:
        return response.read().decode()


def call_payments(what):
    call(f"http://payments.test:8080/{what}/{VERSION}/{os.environ['PAYMENT_KEY']}")


class Orders(http.server.BaseHTTPRequestHandler):
    has_failed, price = False, None

    def orders(self):
        if self.path == "/healthz":
            return []
        if FLAW == "errors" or (FLAW == "one-error" and not Orders.has_failed) or \
                (FLAW == "late-errors" and VERSION in sql("select version from triggers")):
            Orders.has_failed = True
            raise OSError("a flaw of this release")
        if not sql("select version from migrations where version >= %s", VERSION):
            raise OSError("the database lacks a migration")
        if self.path == "/orders":
            return sql("select number from orders")
        number = int(self.path.rpartition("/")[2])
        if self.command == "POST":
            self.price = call(os.environ["PRICES_URL"])
            sql("insert into orders values (%s, %s) on conflict do nothing", number, self.price)
        return sql("select number from orders where number = %s", number)

    def do_GET(self):
        try:
            status, answer = 200, {"orders": self.orders(), "version": VERSION, "banner": os.environ["BANNER"],
                                   "price": self.price}
        except (OSError, psycopg2.Error) as error:
            status, answer = 500, repr(error)
        body = json.dumps(answer).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET


def web():
    with http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Orders) as server:
        server.daemon_threads = False
        threading.Thread(target=server.serve_forever).start()
        stopping.wait()
        server.shutdown()


def worker():
    while not stopping.wait(1):
        try:
            if unpaid := sql("select number from orders where not paid"):
                call_payments("charge")
                sql("update orders set paid = true where number = any(%s)", unpaid)
        except (OSError, psycopg2.Error) as error:
            print(repr(error))
            if getattr(error, "code", None) == 503:
                sys.exit("the payment service is away")


def report():
    sql("select count(*) from orders")
    call_payments("report")


def migrate():
    sql("create table if not exists orders (number int primary key, price int, paid bool default false);"
        "create table if not exists triggers (version text); create table if not exists migrations (version int);"
        "insert into migrations values (%s)", VERSION)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    if FLAW == sys.argv[1]:
        sys.exit("a flaw of this release")
    {"web": web, "worker": worker, "report": report, "migrate": migrate}[sys.argv[1]]()
