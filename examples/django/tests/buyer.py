"""A buyer's browser."""

import html
import http.client
import re
import urllib.error
import urllib.request
from dataclasses import dataclass
from urllib.parse import urlencode

NO_RESPONSE = "no response"


@dataclass
class Form:
    """A filled checkout form, which can be sent any number of times."""

    id: str
    fields: list


class Buyer:
    """Its requests return what the page says: the order's state, an error with its status, or "ok"."""

    def __init__(self, address, patience):
        self.address = address
        self.patience = patience
        self.cookies = urllib.request.HTTPCookieProcessor()
        self.browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), self.cookies)
        self.page = ""
        self.csrf_token = None
        self.told = []

    def session(self):
        return next(cookie.value for cookie in self.cookies.cookiejar if cookie.name == "sessionid")

    def look(self, trap=None):
        outcome, page = self.request("/", None, trap)
        if outcome == "ok":
            self.page = page
            self.csrf_token = re.search(r'name="csrfmiddlewaretoken" value="(\w+)"', page)[1]
        return outcome

    def cart(self):
        assert self.look() == "ok"
        return re.findall(r'type="hidden" name="seat" value="([^"]+)"', self.page)

    def reserve(self, *seats, trap=None):
        return self.request("/cart", [("seat", seat) for seat in seats], trap)[0]

    def form(self, card="good", **standing):
        """Load the page, and fill in its checkout form."""
        self.cart()
        return self.fill(card, **standing)

    def fill(self, card, **standing):
        seats = re.findall(r'type="hidden" name="seat" value="([^"]+)"', self.page)
        fields = [("card", card), *(("seat", seat) for seat in seats)]
        fields += [(f"tier:gala-{tier}", quantity) for tier, quantity in standing.items()]
        return Form(re.search(r'action="/orders/([^/]+)/checkout"', self.page)[1], fields)

    def send(self, form, trap=None):
        outcome, _ = self.request(f"/orders/{form.id}/checkout", form.fields, trap)
        self.told.append((form.id, outcome))
        return outcome

    def buy(self, card="good", **standing):
        return self.send(self.form(card, **standing))

    def state_of(self, form):
        return self.request(f"/orders/{form.id}")[0]

    def request(self, path, fields=None, trap=None):
        body = None if fields is None else urlencode([("csrfmiddlewaretoken", self.csrf_token), *fields]).encode()
        request = urllib.request.Request(f"http://{self.address}{path}", body)
        if trap:
            request.add_unredirected_header("Trap", trap.encode())
        try:
            with self.open(request) as response:
                page = response.read().decode()
        except (OSError, http.client.HTTPException):
            return NO_RESPONSE, ""
        if response.status != 200:
            message = re.search(r'role="alert">([^<]*)</p>', page)
            return f"{response.status} {html.unescape(message[1]) if message else response.reason}", ""
        state = re.search(r"Your order is (\w+)", page)
        return state[1] if state else "ok", page

    def open(self, request):
        try:
            return self.browser.open(request, timeout=self.patience)
        except urllib.error.HTTPError as response:
            return response
