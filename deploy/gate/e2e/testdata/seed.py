"""Creates two events and a member of staff, and prints what the tests need as JSON."""

import json
from datetime import timedelta

import django

django.setup()

from django.conf import settings
from django.utils import timezone
from django_scopes import scopes_disabled
from pretix.base.models import Organizer, User
from pretix.base.settings import GlobalSettingsObject

GlobalSettingsObject().settings.update_check_perform = False
with scopes_disabled():
    organizer = Organizer.objects.create(name="Club", slug="club")
    for slug in ("gig", "jazz"):
        event = organizer.events.create(
            name=slug.title(),
            slug=slug,
            currency="EUR",
            live=True,
            date_from=timezone.now() + timedelta(days=30),
            plugins="pretix.plugins.stripe",
        )
        event.settings.invoice_address_asked = False
        event.settings.attendee_names_asked = False
        item = event.items.create(name="Ticket", default_price=0, admission=True)
        event.quotas.create(name="Hall", size=100_000).items.add(item)

    team = organizer.teams.create(name="Staff", all_events=True, all_event_permissions=True)
    team.members.add(User.objects.create_user("staff@example.com", "password-of-the-test"))
    print(json.dumps({"token": team.tokens.create(name="Scanner").token, "static": settings.STATIC_ROOT}))
