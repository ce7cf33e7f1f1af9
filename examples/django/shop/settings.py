"""Settings. The secrets and addresses come from the environment."""

import os
from urllib.parse import unquote, urlsplit

TICKETING = os.environ.get("TICKETING_URL", "127.0.0.1:5290")
POOL_SIZE = int(os.environ.get("POOL_SIZE", "10"))  # connections of each process

url = urlsplit(os.environ["DATABASE_URL"])
database: dict[str, object] = {
    "HOST": url.hostname,
    "PORT": url.port,
    "USER": unquote(url.username or ""),
    "PASSWORD": unquote(url.password or ""),
    "NAME": url.path.removeprefix("/"),
}
if url.scheme in ("postgresql", "postgres"):
    database["ENGINE"] = "django.db.backends.postgresql"
    database["OPTIONS"] = {
        "pool": {"min_size": 1, "max_size": POOL_SIZE},
        "options": "-c idle_in_transaction_session_timeout=5s",
    }
else:  # MariaDB, which reads the comment /*M! */, or MySQL, which reads /*!80000 */
    import pymysql  # type: ignore[import-untyped]

    pymysql.install_as_MySQLdb()
    database["ENGINE"] = "dj_db_conn_pool.backends.mysql"
    database["POOL_OPTIONS"] = {"POOL_SIZE": POOL_SIZE, "MAX_OVERFLOW": 0}
    database["OPTIONS"] = {"init_command": "SET /*M! idle_transaction_timeout */ /*!80000 wait_timeout */ = 5"}
DATABASES = {"default": database}

SECRET_KEY = os.environ["SECRET_KEY"]
ALLOWED_HOSTS = ["127.0.0.1", "localhost"]
INSTALLED_APPS = ["shop"]
ROOT_URLCONF = "shop.urls"
MIDDLEWARE = ["django.contrib.sessions.middleware.SessionMiddleware", "django.middleware.csrf.CsrfViewMiddleware"]
SESSION_ENGINE = "django.contrib.sessions.backends.signed_cookies"
SESSION_COOKIE_AGE = 365 * 24 * 60 * 60  # seconds; the first page lists the buyer's orders for this long
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True}]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"stderr": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["stderr"]},
}
