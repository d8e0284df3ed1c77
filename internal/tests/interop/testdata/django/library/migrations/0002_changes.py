from django.contrib.postgres.fields import ArrayField
from django.contrib.postgres.indexes import GinIndex
from django.contrib.postgres.operations import CryptoExtension
from django.db import migrations, models
from django.db.models.functions import Lower


class Migration(migrations.Migration):
    dependencies = [("library", "0001_initial")]
    operations = [
        CryptoExtension(),
        migrations.AlterField("author", "name", models.CharField(max_length=120, unique=True)),
        migrations.AddField("author", "last_ip", models.GenericIPAddressField(null=True, blank=True)),
        migrations.AddIndex("author", models.Index(Lower("name"), name="author_lower_name")),
        migrations.RenameField("book", "name", "title"),
        migrations.AlterField("book", "pages", models.PositiveIntegerField(default=0)),
        migrations.RemoveField("book", "shelf"),
        migrations.AlterField("book", "price", models.DecimalField(max_digits=10, decimal_places=2)),
        migrations.AddField("book", "details", models.JSONField(default=dict, blank=True)),
        migrations.AddField("book", "languages", ArrayField(models.CharField(max_length=2), default=list, blank=True)),
        migrations.AddField("book", "loan", models.DurationField(null=True, blank=True)),
        migrations.AddField("book", "in_print", models.BooleanField(default=True)),
        migrations.AddIndex("book", models.Index(fields=["-added"], include=["price"], name="book_newest")),
        migrations.AddIndex("book", GinIndex(fields=["details"], name="book_details")),
        migrations.AddConstraint("book", models.CheckConstraint(check=models.Q(price__gte=0), name="book_price")),
        migrations.AddConstraint(
            "book",
            models.UniqueConstraint(fields=["author", "title"], condition=models.Q(in_print=True), name="book_once"),
        ),
    ]
