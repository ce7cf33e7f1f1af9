"""Steers generated requests towards existing state without changing whether they are valid."""

import re
from urllib.parse import unquote

import schemathesis


def fit(text, limit):
    """Applies the limit in bytes, which JSON Schema can state only in characters."""
    if isinstance(text, str) and len(text) <= limit < len(text.encode(errors="ignore")):
        return text.encode(errors="ignore")[:limit].decode(errors="ignore")
    return text


def is_count(value):
    """Reports whether value is a valid count of a load report. JSON Schema cannot state that one count includes another."""
    return type(value) in (int, float) and 0 <= value <= 100_000_000 and value == int(value)


@schemathesis.hook
def before_call(_context, case, _kwargs):
    path, query, body = case.path_parameters or {}, case.query or {}, case.body
    if re.fullmatch(r"(?!\.\.?$)[!-.0-~]{1,32}", unquote(str(path.get("id", "")))):
        path["id"] = f"cart-{len(str(path['id'])) % 2}"
    if isinstance(name := path.get("name"), str):
        path["name"] = "door" if re.fullmatch(r"[A-Za-z0-9]{1,8}", name) else fit(name, 120)
    if re.fullmatch(r"[0-9]+(\.[0-9]+)?", str(query.get("wait"))) and float(query["wait"]) <= 30:
        query["wait"] = 0.01
    # Schemathesis lets a server ignore an unknown header, but not beside a valid number, which it takes for a string.
    if "x-schemathesis-unknown-property" in (case.headers or {}):
        case.headers.pop("Ticketing-Max-Wait", None)
    if not isinstance(body, dict):
        return
    for total, part in ("responses", "failures"), ("counted_responses", "counted_failures"):
        if is_count(body.get(total)) and is_count(body.get(part)):
            body[part] = min(body[part], body[total])
    if isinstance(body.get("keys"), list):
        body["keys"] = [fit(key, 128) for key in body["keys"]]
    if isinstance(name := body.get("semaphore"), str):
        body["semaphore"] = "door" if re.fullmatch(r"[^ \n]{1,8}", name) else fit(name, 120)
