"""Creates the database, with one ticket for sale."""

import django
from django.core.management import call_command
from oscar.core.loading import get_model

django.setup()
call_command("migrate", verbosity=0)

tickets = get_model("catalogue", "ProductClass").objects.create(name="Tickets", requires_shipping=False)
ticket = get_model("catalogue", "Product").objects.create(title="Ticket", product_class=tickets)
seller = get_model("partner", "Partner").objects.create(name="Club")
ticket.stockrecords.create(partner=seller, partner_sku="ticket", price=25, num_in_stock=1000)
