from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("teams", "0001_initial")]

    operations = [
        migrations.CreateModel(
            name="Report",
            fields=[
                (
                    "team",
                    models.OneToOneField(
                        on_delete=models.CASCADE, primary_key=True, serialize=False, to="teams.team"
                    ),
                ),
                ("job", models.BigIntegerField(null=True)),
                ("summary", models.TextField(default="")),
            ],
        ),
    ]
