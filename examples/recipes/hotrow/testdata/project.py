"""Configures Django from the arguments of a driver."""

import sys

import django
import pymysql
from django.conf import settings

address, kind, port, name = sys.argv[1:5]


class Router:
    """Sends plain reads to a replica that does not exist, so that a sale fails if it makes one."""

    def db_for_read(self, model, **hints):
        return "replica"


if kind == "mariadb":
    pymysql.version_info = (2, 2, 1)
    pymysql.install_as_MySQLdb()
    database = {"ENGINE": "django.db.backends.mysql", "USER": "root", "OPTIONS": {"isolation_level": None}}
else:
    database = {"ENGINE": "django.db.backends.postgresql", "USER": "postgres"}
database |= {"HOST": "127.0.0.1", "PORT": port, "NAME": name, "ATOMIC_REQUESTS": True}
settings.configure(
    DATABASES={"default": database, "reports": database | {"ATOMIC_REQUESTS": False}},
    DATABASE_ROUTERS=[Router()],
    ROOT_URLCONF="__main__",
    DEBUG_PROPAGATE_EXCEPTIONS=True,
)
django.setup()
