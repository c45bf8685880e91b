from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("teams", "0003_profile_answer")]

    operations = [
        migrations.CreateModel(
            name="Removal",
            fields=[
                (
                    "id",
                    models.BigAutoField(
                        auto_created=True, primary_key=True, serialize=False, verbose_name="ID"
                    ),
                ),
                ("user", models.BigIntegerField(db_index=True)),
                ("namespace", models.TextField()),
                ("created", models.FloatField()),
                ("due", models.FloatField()),
            ],
        ),
    ]
