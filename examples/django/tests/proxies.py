"""The example's HAProxy in front of a running shop, and the guide's nginx in front of that."""

import csv
import re
import socket
import ssl
import subprocess
from contextlib import contextmanager

from rig import CHECKOUTS, ROOT, free_address, proxy_file

NGINX = """
daemon off;
master_process off;
pid nginx.pid;
events {{}}
http {{
    access_log off;
    client_body_temp_path nginx-temp;
    proxy_temp_path nginx-temp;
    fastcgi_temp_path nginx-temp;
    scgi_temp_path nginx-temp;
    uwsgi_temp_path nginx-temp;
    server {{
        listen {address} ssl;
        ssl_certificate certificate.pem;
        ssl_certificate_key key.pem;
        {location}
    }}
}}
"""


class HAProxy:
    def __init__(self, shop):
        self.shop = shop
        self.address = free_address()
        self.statistics = free_address()

    def count(self, column, row="checkouts"):
        """Return a figure of HAProxy's statistics, such as "qcur" for the length of the queue."""
        with connect(self.statistics) as connection, connection.makefile() as answer:
            connection.sendall(b"show stat\n")
            totals = [line for line in csv.DictReader(answer) if line["svname"] in ("FRONTEND", "BACKEND")]
        return next(int(line[column]) for line in totals if line["# pxname"] == row)

    @contextmanager
    def filled(self):
        """Take every place for checkouts with a request that pauses without a connection, and orders nothing."""
        buyer = self.shop.buyer(through=self.address)
        form = buyer.form()
        traps = [self.shop.trap("pause", "before the request") for _ in range(CHECKOUTS)]
        requests = [self.shop.start(buyer.review, form, trap) for trap in traps]
        try:
            for trap in traps:
                trap.wait()
            yield
        finally:
            for trap in traps:
                trap.release()
        assert {request.result() for request in requests} == {"400 Choose at least one ticket."}


def connect(address):
    host, port = address.split(":")
    return socket.create_connection((host, int(port)))


@contextmanager
def haproxy(shop, queue_timeout="10m"):
    """Run the example's file. By default, the queue outlasts a test on any machine."""
    proxy = HAProxy(shop)
    text = proxy_file(shop.source / "haproxy.cfg", shop.address, proxy.address)
    text = re.sub(r"timeout queue \w+", f"timeout queue {queue_timeout}", text)
    (shop.directory / "haproxy.cfg").write_text(f"{text}\nglobal\n    stats socket ipv4@{proxy.statistics}\n")
    with shop.running(proxy.address, "haproxy", "-f", "haproxy.cfg"):
        yield proxy


@contextmanager
def nginx_with_tls(shop, proxy):
    """Yield nginx's address, and a context that trusts its certificate."""
    address = free_address()
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem"
    name = "-subj /CN=shop -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(f"openssl req -x509 {key} {name} -out certificate.pem".split(), cwd=shop.directory, check=True)
    location = re.search(r"(?s)```nginx\n(.*?)```", (ROOT / "docs/SELLING.md").read_text())[1]
    text = NGINX.format(address=address, location=location.replace("127.0.0.1:8001", proxy.address))
    (shop.directory / "nginx.conf").write_text(text)
    with shop.running(address, "nginx", "-e", "stderr", "-p", shop.directory, "-c", "nginx.conf"):
        yield address, ssl.create_default_context(cafile=shop.directory / "certificate.pem")
