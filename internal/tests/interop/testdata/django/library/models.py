import uuid

from django.contrib.postgres.fields import ArrayField
from django.contrib.postgres.indexes import GinIndex
from django.db import models
from django.db.models.functions import Lower


class Author(models.Model):
    name = models.CharField(max_length=120, unique=True)
    born = models.DateField(null=True, blank=True)
    last_ip = models.GenericIPAddressField(null=True, blank=True)

    class Meta:
        indexes = [models.Index(Lower("name"), name="author_lower_name")]

    def __str__(self):
        return self.name


class Tag(models.Model):
    label = models.SlugField()


class Book(models.Model):
    author = models.ForeignKey(Author, on_delete=models.CASCADE)
    title = models.CharField(max_length=200, db_index=True)
    price = models.DecimalField(max_digits=10, decimal_places=2)
    pages = models.PositiveIntegerField(default=0)
    added = models.DateTimeField()
    key = models.UUIDField(default=uuid.uuid4)
    details = models.JSONField(default=dict, blank=True)
    languages = ArrayField(models.CharField(max_length=2), default=list, blank=True)
    loan = models.DurationField(null=True, blank=True)
    in_print = models.BooleanField(default=True)
    tags = models.ManyToManyField(Tag, blank=True)

    class Meta:
        indexes = [
            models.Index(fields=["-added"], include=["price"], name="book_newest"),
            GinIndex(fields=["details"], name="book_details"),
        ]
        constraints = [
            models.CheckConstraint(check=models.Q(price__gte=0), name="book_price"),
            models.UniqueConstraint(fields=["author", "title"], condition=models.Q(in_print=True), name="book_once"),
        ]
