"""The application that gunicorn serves."""

import os

from django.core.wsgi import get_wsgi_application

from .overload import refuse_late_checkouts

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
shop = get_wsgi_application()
application = refuse_late_checkouts(shop)
