"""Creates the tickets of one event."""

from django.apps.registry import Apps
from django.db import migrations


def add_stock(apps: Apps, _editor: object) -> None:
    seats = apps.get_model("shop", "Seat").objects
    tiers = apps.get_model("shop", "Tier").objects
    for number in range(1, 10):
        seats.create(name=f"gala-A{number}", cents=6000)
    tiers.create(name="gala-floor", cents=3000, remaining=200)
    tiers.create(name="gala-balcony", cents=2000, remaining=50)


class Migration(migrations.Migration):
    dependencies = (("shop", "0002_fence"),)
    operations = (migrations.RunPython(add_stock),)
