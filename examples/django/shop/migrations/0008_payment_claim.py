"""Lets one request at a time start an order's payment."""

from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = (("shop", "0007_rows"),)
    operations = (migrations.AddField("order", "paying_until", models.DateTimeField(null=True)),)
