"""Every version of Python trusts the same private CAs, and an error says what to change."""

import asyncio
import ssl
import time

import pytest
from conftest import Node, eventually, private_ca
from scripted import Scripted, reply

import ticketing_reservations as tr


@pytest.fixture(params=["blocking", "asyncio"])
def look_up(request):
    if request.param == "blocking":
        return lambda address, tls: tr.Client(address, tls=tls).lookup("a")
    return lambda address, tls: asyncio.run(tr.AsyncClient(address, tls=tls).lookup("a"))


@pytest.fixture(scope="module")
def served(program, tmp_path_factory):
    """A node's address, and the file of its CA."""
    ca, settings = private_ca(tmp_path_factory.mktemp("tls") / "ca")
    with Node(program, **settings) as node:
        yield node.address, ca


def test_a_ca_without_key_usage_is_trusted(served, look_up, monkeypatch):
    address, ca = served
    assert look_up(address, ca) == {"a": "free"}
    monkeypatch.setenv("SSL_CERT_FILE", str(ca))  # as if it were among the system roots
    assert look_up(address, True) == {"a": "free"}


def test_the_words_of_the_other_clients_are_accepted(served, program, look_up, monkeypatch):
    address, ca = served
    with pytest.raises(tr.TLSError):
        look_up(address, "system-roots")
    monkeypatch.setenv("SSL_CERT_FILE", str(ca))
    assert look_up(address, "system-roots") == {"a": "free"}
    assert look_up(f"https://{address}", "off") == {"a": "free"}
    with Node(program) as plain:
        assert look_up(plain.address, "off") == {"a": "free"}
    with pytest.raises(tr.InvalidError, match="system-roots"):
        look_up(address, "insecure-skip-verify")


def test_another_ca_of_the_same_name_is_rejected(served, look_up, tmp_path):
    address, _ = served
    other, _ = private_ca(tmp_path / "other")
    for tls in other, True:
        with pytest.raises(tr.TLSError, match=f"{address}: .*; pass as tls the file of the CA that signed") as raised:
            look_up(address, tls)
        assert "--http-bind" not in str(raised.value)
        assert "STRICT" not in str(raised.value)


def test_another_host_is_rejected(served, look_up):
    address, ca = served
    with pytest.raises(tr.TLSError, match="use a host that the server's certificate names"):
        look_up(address.replace("127.0.0.1", "localhost"), ca)


def test_an_expired_certificate_is_rejected(look_up, tmp_path):
    ca, settings = private_ca(tmp_path / "ca", days=0)
    expired = time.time() + 1
    eventually(lambda: time.time() > expired)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*settings.values())
    with Scripted(reply(), tls=context) as server, pytest.raises(tr.TLSError, match="check this machine's clock"):
        look_up(f"127.0.0.1:{server.port}", ca)


def test_a_strict_context_stays_strict_and_is_named(served, look_up):
    address, ca = served
    context = ssl.create_default_context(cafile=ca)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    with pytest.raises(tr.TLSError, match="your SSLContext has VERIFY_X509_STRICT"):
        look_up(address, context)
