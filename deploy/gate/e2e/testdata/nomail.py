"""pretix's own settings, except that no mail is sent."""

from pretix.settings import *

EMAIL_BACKEND = EMAIL_CUSTOM_SMTP_BACKEND = "django.core.mail.backends.dummy.EmailBackend"
