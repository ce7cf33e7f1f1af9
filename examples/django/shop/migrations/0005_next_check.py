from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = (("shop", "0004_payment"),)
    operations = (migrations.AddField("order", "next_check", models.DateTimeField(null=True)),)
