"""An upload through the ingress over HTTP/2, beside HTTP/1.1, on a line with a long round trip, and CPU time."""

import shutil
import statistics
import subprocess
import tempfile
from pathlib import Path

from figures import Figure, Options
from ingress.request_cost import request_costs
from long_line import line_to
from serve.cluster import Cluster

NAME = "ingress"
ABOUT = "an upload through the ingress over HTTP/2, beside HTTP/1.1, and the CPU time of a request"
PACKAGES = ["apache2-utils", "curl", "haproxy", "openssl"]

ROUND_TRIP = 0.1
SIZE = 8 << 20
MANIFEST = """service: site
release: none
place: {hosts: [host1]}
user: nobody
run: [node, -e, 'http.createServer((q, r) => q.resume().on("end", () => r.setHeader("Content-Length", 0).end()))
  .listen(process.env.PORT)']
ports: {http: auto}
health: {ready: {tcp: http}}
secrets: {cert: {file: ~/cert.pem}, key: {file: ~/key.pem}}
route: {host: site.test, tls: {cert: "{{secret.cert}}", key: "{{secret.key}}"}}
"""


def upload_seconds(address: str, protocol: str) -> float:
    with line_to(address, 443, ROUND_TRIP) as port:
        command = ["curl", "-fsSk", "--noproxy", "*", "--max-time", "120", protocol, "-H", "Expect:",
                   "--connect-to", f"::127.0.0.1:{port}",
                   "--data-binary", "@-", "-w", "%{time_total}", "https://site.test/"]
        return float(subprocess.check_output(command, input=bytes(SIZE)))


def deploy(cluster: Cluster) -> None:
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=site.test",
                    "-out", "cert.pem", "-keyout", "key.pem"], cwd=cluster.directory, check=True, capture_output=True)
    with (cluster.inventory / "cluster.yaml").open("a") as file:
        file.write("ingress: {hosts: host1, http2: true}\n")
    (cluster.inventory / "services/site.yaml").write_text(MANIFEST)
    for service in "clusterctl-ingress", "site":
        cluster.run("deploy", service)


def run(options: Options) -> list[Figure]:
    cluster = Cluster(options.build, Path(tempfile.mkdtemp(prefix="clusterctl-bench-")))
    try:
        with cluster.running():
            deploy(cluster)
            address = cluster.testbed("addr", "1").strip()
            rounds = [[upload_seconds(address, protocol) for protocol in ("--http2", "--http1.1")]
                      for _ in range(1 if options.quick else 5)]
            costs = request_costs(cluster, options.quick)
    finally:
        if not options.keep:
            shutil.rmtree(cluster.directory)
    ours, floor = (statistics.median(times) for times in zip(*rounds))
    return [Figure("upload of 8 MiB over HTTP/2", "s", ours, floor, target="1.5 times HTTP/1.1", limit=1.5 * floor),
            *costs]
