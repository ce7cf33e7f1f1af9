"""Prints a sample path for each of pretix's routes, as JSON with the name of the view that it reaches."""

import itertools
import json

import django
from django.urls import Resolver404, get_resolver
from django.utils.regex_helper import normalize

django.setup()

NAMESPACE = "n" * 16
VALUES = {
    "organizer": "club",
    "event": "gig",
    "order": "AB3CD",
    "secret": "s" * 32,
    "hash": "a" * 64,
    "cart_namespace": NAMESPACE,
    "lang": "en",
    "step": "confirm",
    "format": "json",
}
# Slugs that resemble other routes.
SLUGS = ["order", "ticket", "stripe", "paypal2", "pay", "return", "resend", "static", "oauth2", "v1", "2026"]
SELLING = ["cart/add", "cart/create", "checkout/start", "checkout/confirm/"]


def patterns(entries, prefix=""):
    for entry in entries:
        pattern = prefix + entry.pattern.regex.pattern.removeprefix("^")
        if hasattr(entry, "url_patterns"):
            yield from patterns(entry.url_patterns, pattern)
        else:
            yield pattern


def samples(resolver):
    for pattern in patterns(resolver.url_patterns):
        values = VALUES | ({"cart_namespace": ""} if "[_]{0}" in pattern else {})
        for template, names in normalize(pattern):
            yield "/" + template % {name: values.get(name, "1") for name in names}


def disguises(paths):
    """Yields selling routes behind other routes, since pretix does not anchor the widget's, and under odd slugs."""
    prefixes = [path for path in paths if path.count("/") < 4 or not path.startswith(("/api/", "/control/"))]
    for prefix, joint, route in itertools.product(prefixes, ["", "/"], SELLING):
        yield f"{prefix}{joint}w/{NAMESPACE}/{route}"
    for first, second, route in itertools.product(SLUGS, SLUGS, SELLING):
        yield f"/{first}/{second}/{route}"
        yield f"/{first}/{route}"


def view(resolver, path):
    try:
        return resolver.resolve(path).view_name
    except Resolver404:
        return ""


routes = []
for domain in ["maindomain", "organizer_domain", "event_domain"]:
    resolver = get_resolver(f"pretix.multidomain.{domain}_urlconf")
    paths = sorted(set(samples(resolver)))
    for disguised, group in [(False, paths), (True, sorted(set(disguises(paths))))]:
        routes += [{"domain": domain, "path": p, "view": view(resolver, p), "disguised": disguised} for p in group]
print(json.dumps(routes))
