from django.db import migrations

from shop.carts import FENCE


class Migration(migrations.Migration):
    dependencies = (("shop", "0001_initial"),)
    operations = (migrations.RunSQL(FENCE.schema),)
