import uuid

from django.db import migrations, models


def key():
    return ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID"))


class Migration(migrations.Migration):
    initial = True
    operations = [
        migrations.CreateModel(
            "Author",
            [key(), ("name", models.CharField(max_length=60)), ("born", models.DateField(null=True, blank=True))],
        ),
        migrations.CreateModel("Tag", [key(), ("label", models.SlugField())]),
        migrations.CreateModel(
            "Book",
            [
                key(),
                ("author", models.ForeignKey("library.Author", on_delete=models.CASCADE)),
                ("name", models.CharField(max_length=200, db_index=True)),
                ("price", models.DecimalField(max_digits=6, decimal_places=2)),
                ("pages", models.SmallIntegerField(null=True)),
                ("added", models.DateTimeField()),
                ("key", models.UUIDField(default=uuid.uuid4)),
                ("shelf", models.TextField(default="")),
                ("tags", models.ManyToManyField("library.Tag", blank=True)),
            ],
        ),
    ]
