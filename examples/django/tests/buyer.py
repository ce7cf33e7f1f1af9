"""A buyer's browser."""

import html
import http.client
import re
import urllib.error
import urllib.request
from dataclasses import dataclass
from urllib.parse import urlencode, urljoin, urlsplit

import pytest

NO_RESPONSE, AT_PROVIDER, DECLINED = "no response", "at the provider", "declined"


@dataclass
class Form:
    """A filled checkout form, which can be sent any number of times."""

    id: str
    fields: list
    card: str = "good"
    payment_url: str = ""  # the provider's page, once the shop has led there


class NoRedirects(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *_):
        return None


class Buyer:
    """Its requests return what the page says: the order's state, an error with its status, or "ok".

    On the provider's page, they return AT_PROVIDER or DECLINED.
    """

    def __init__(self, address, patience, tls=None):
        self.address = address
        self.origin = f"https://{address}" if tls else f"http://{address}"
        self.patience = patience
        self.cookies = urllib.request.HTTPCookieProcessor()
        https = urllib.request.HTTPSHandler(context=tls)
        self.browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), https, self.cookies)
        self.page = ""  # the seat map
        self.last_page = ""  # of an order or the provider
        self.csrf_token = None
        self.told = []

    def session(self):
        return next(cookie for cookie in self.cookies.cookiejar if cookie.name == "sessionid")

    def look(self, trap=None):
        outcome, page = self.request("/", None, trap)[:2]
        if outcome == "ok":
            self.page = page
            self.csrf_token = re.search(r'name="csrfmiddlewaretoken" value="(\w+)"', page)[1]
        return outcome

    def cart(self):
        assert self.look() == "ok"
        labels = [label for label in self.page.split("<label") if "In cart" in label]
        return [re.search(r'value="([^"]+)"', label)[1] for label in labels]

    def shown_cart(self):
        """Load the page, and return the hidden field that names its cart."""
        assert self.look() == "ok"
        return "shown_cart", re.search(r'name="shown_cart" value="(\d*)"', self.page)[1]

    def reserve(self, *seats, trap=None):
        return self.request("/cart", [("seat", seat) for seat in seats], trap)[0]

    def best(self, count, *fields, trap=None):
        return self.request("/best", [("count", count), *fields], trap)[0]

    def form(self, card="good", **standing):
        """Load the page, and fill in its checkout form."""
        self.cart()
        return self.fill(card, **standing)

    def fill(self, card, **standing):
        seats = re.findall(r'name="seat" value="([^"]+)" checked', self.page)
        fields = [("seat", seat) for seat in seats]
        fields += [(f"tier:gala-{tier}", quantity) for tier, quantity in standing.items()]
        return Form(re.search(r'action="/orders/([^/]+)/checkout"', self.page)[1], fields, card)

    def review(self, form, trap=None):
        """Send the form, and stay on the order's page."""
        return self.follow(form, f"/orders/{form.id}/checkout", form.fields, trap)

    def check_out(self, form, trap=None):
        """Send the form, and go on to the provider if the shop shows this form's order. The trap is in both requests."""
        outcome, page, url = self.request(f"/orders/{form.id}/checkout", form.fields, trap)
        if url.endswith(form.id) and 'name="pay"' in page:
            return self.press("pay", form, trap)
        return self.note(form, outcome, page, url)

    def buttons(self):
        return re.findall(r'<button name="(\w+)"', self.last_page)

    def text(self):
        """Return the last page's content as a buyer reads it."""
        return " ".join(re.sub("<[^>]*>", " ", self.last_page.partition("<main>")[2]).split())

    def pay(self, form, card="good", webhook="never", trap=None):
        """Pay on the provider's page, and return to the shop."""
        return self.follow(form, form.payment_url, [("card", card), ("webhook", webhook)], trap)

    def pay_and_leave(self, form, card="good", webhook="never"):
        fields = [("card", card), ("webhook", webhook), ("csrfmiddlewaretoken", self.csrf_token)]
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), self.cookies, NoRedirects)
        with pytest.raises(urllib.error.HTTPError, match="302") as redirect:
            browser.open(form.payment_url, urlencode(fields).encode(), self.patience)
        redirect.value.close()

    def press(self, button, form, trap=None):
        """Press "pay" or "cancel" on the order's page."""
        return self.follow(form, f"/orders/{form.id}", [(button, "")], trap)

    def send(self, form, trap=None):
        """Check out, and pay with the form's card."""
        outcome = self.check_out(form, trap)
        return self.pay(form, form.card) if outcome == AT_PROVIDER else outcome

    def buy(self, card="good", **standing):
        return self.send(self.form(card, **standing))

    def state_of(self, form, trap=None):
        return self.follow(form, f"/orders/{form.id}", None, trap)

    def follow(self, form, path, fields, trap):
        return self.note(form, *self.request(path, fields, trap))

    def note(self, form, outcome, page, url):
        self.last_page = page
        if outcome == AT_PROVIDER:
            form.payment_url = url
        elif outcome in ("paid", "canceled"):
            self.told.append((urlsplit(url).path.rpartition("/")[2], outcome))
        return outcome

    def request(self, path, fields=None, trap=None):
        """Return the outcome, the last page and its URL."""
        request = urllib.request.Request(urljoin(self.origin, path))
        if fields is not None:
            request.data = self.encode(fields)
            request.add_unredirected_header("Origin", self.origin)
        if trap:
            request.add_unredirected_header("Trap", trap.encode())
        try:
            with self.open(request) as response:
                page = response.read().decode()
        except (OSError, http.client.HTTPException):
            return NO_RESPONSE, "", ""
        if response.status != 200:
            message = re.search(r'role="alert">([^<]*)</p>', page)
            return f"{response.status} {html.unescape(message[1]) if message else response.reason}", page, response.url
        if "provider asks for" in page:
            return DECLINED if "was declined" in page else AT_PROVIDER, page, response.url
        state = re.search(r"Your order is (\w+)", page)
        return state[1] if state else "ok", page, response.url

    def encode(self, fields):
        return urlencode([("csrfmiddlewaretoken", self.csrf_token), *fields]).encode()

    def open(self, request):
        try:
            return self.browser.open(request, timeout=self.patience)
        except urllib.error.HTTPError as response:
            return response
