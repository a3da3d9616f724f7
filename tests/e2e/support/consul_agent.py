"""Requests to the agent for Consul's clients on a test host."""

import contextlib
import http.client
import json

from serve_harness import Reply

AGENT = "clusterctl-consul"


def send(cluster, host, method, path, body=None, **headers):
    """Returns the connection, on which the answer will arrive."""
    connection = http.client.HTTPConnection("127.0.0.1", 8500)
    connection.sock = cluster.bed.tcp_socket(host)
    connection.sock.settimeout(120)
    connection.sock.connect(("127.0.0.1", 8500))
    connection.request(method, "/v1/" + path, body if body is None or isinstance(body, str) else json.dumps(body),
                       headers)
    return connection


def receive(connection):
    with contextlib.closing(connection):
        response = connection.getresponse()
        return Reply(response.status, response.headers, response.read())


def call(cluster, host, method, path, body=None, **headers):
    return receive(send(cluster, host, method, path, body, **headers))


def nodes_in(reply):
    return [one["Node"]["Node"] for one in reply.json]
