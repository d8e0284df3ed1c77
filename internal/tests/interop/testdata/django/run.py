"""Runs Django against the database that the PG* environment variables name."""

import io
import os
import unittest
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal

import django
from django.apps import apps
from django.conf import settings
from django.core.management import call_command
from django.db import IntegrityError, connection, transaction
from django.db.models import Avg, Count, Exists, F, OuterRef, Sum, Window
from django.db.models.functions import Rank, TruncDate
from django.test import Client

settings.configure(
    SECRET_KEY="only for this test",
    ALLOWED_HOSTS=["testserver"],
    ROOT_URLCONF="library.urls",
    STATIC_URL="/static/",
    USE_TZ=True,
    TIME_ZONE="Europe/Berlin",
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}},
    INSTALLED_APPS=[
        *(f"django.contrib.{app}" for app in "admin auth contenttypes sessions messages postgres".split()),
        "library",
    ],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
        "django.contrib.messages.middleware.MessageMiddleware",
    ],
    TEMPLATES=[
        {
            "BACKEND": "django.template.backends.django.DjangoTemplates",
            "APP_DIRS": True,
            "OPTIONS": {
                "context_processors": [
                    "django.template.context_processors.request",
                    "django.contrib.auth.context_processors.auth",
                    "django.contrib.messages.context_processors.messages",
                ]
            },
        }
    ],
)
django.setup()
Author, Book, Tag = (apps.get_model("library", name) for name in ("Author", "Book", "Tag"))
User, LogEntry = apps.get_model("auth", "User"), apps.get_model("admin", "LogEntry")
LATE_EVENING = datetime(2026, 3, 1, 23, 30, tzinfo=UTC)


def manage(*args):
    out = io.StringIO()
    call_command(*args, stdout=out)
    return out.getvalue()


class Library(unittest.TestCase):
    """The steps run in the order of their names, and each builds on the ones before it."""

    def test_1_migrate(self):
        manage("migrate", "library", "0001")
        with connection.cursor() as c:
            c.execute("INSERT INTO library_author (name) VALUES ('Ada') RETURNING id")
            c.execute(
                "INSERT INTO library_book (author_id, name, price, pages, added, key, shelf)"
                " VALUES (%s, 'Notes', 12.5, 0, %s, gen_random_uuid(), 'A')",
                [c.fetchone()[0], LATE_EVENING],
            )
        manage("migrate")
        self.assertIn("No migrations to apply", manage("migrate"))
        self.assertIn("No changes detected", manage("makemigrations", "--dry-run"))
        b = Book.objects.get()
        self.assertEqual((b.title, str(b.price), b.pages, b.details, b.languages), ("Notes", "12.50", 0, {}, []))

    def test_2_read_and_write(self):
        alan = Author.objects.create(name="Alan", born=date(1912, 6, 23), last_ip="2001:db8::1")
        books = Book.objects.bulk_create(
            Book(
                author=alan,
                title=f"Volume {i}",
                price=Decimal(i) * Decimal("1.10"),
                added=LATE_EVENING + timedelta(days=i),
                details={"edition": i, "cover": {"color": "red" if i % 2 else "blue"}},
                languages=["en", "de"][:i],
                loan=timedelta(days=i, minutes=5),
            )
            for i in range(1, 5)
        )
        books[0].tags.add(Tag.objects.create(label="logic"))
        for b in books:
            b.pages = 100
        Book.objects.bulk_update(books, ["pages"])
        self.assertEqual(Book.objects.filter(author__name__iexact="ALAN").update(pages=F("pages") + 1), 4)
        self.assertEqual(alan.book_set.aggregate(s=Sum("price"), p=Avg("pages")), {"s": Decimal("11.00"), "p": 101})
        self.assertEqual(alan.book_set.aggregate(s=Sum("loan"))["s"], timedelta(days=10, minutes=20))
        self.assertEqual(Author.objects.get(last_ip="2001:db8::1").born, date(1912, 6, 23))

        def titles(**conditions):
            return list(Book.objects.filter(**conditions).order_by("title").values_list("title", flat=True))

        self.assertEqual(titles(details__cover__color="red"), ["Volume 1", "Volume 3"])
        self.assertEqual(titles(details__contains={"edition": 2}), ["Volume 2"])
        self.assertEqual(titles(languages__contains=["de"], price__lt=3), ["Volume 2"])
        self.assertEqual(titles(tags__label__startswith="log"), ["Volume 1"])
        self.assertEqual(titles(added__date=date(2026, 3, 2)), ["Notes"])
        self.assertEqual(titles(added__lt=F("added") + F("loan") - timedelta(days=4)), ["Volume 4"])
        self.assertEqual(Book.objects.annotate(d=TruncDate("added")).earliest("added").d, date(2026, 3, 2))
        ranked = Book.objects.annotate(r=Window(Rank(), order_by=F("price").desc())).order_by("r")
        self.assertEqual([(b.r, b.title) for b in ranked[:2]], [(1, "Notes"), (2, "Volume 4")])
        cheap = Exists(Book.objects.filter(author=OuterRef("pk"), price__lt=2))
        counted = Author.objects.annotate(n=Count("book"), cheap=cheap).order_by("name")
        self.assertEqual([(a.name, a.n, a.cheap) for a in counted], [("Ada", 1, False), ("Alan", 4, True)])
        self.assertEqual(len(list(Book.objects.iterator(chunk_size=2))), 5)

    def test_3_transactions(self):
        with transaction.atomic():
            ada = Author.objects.select_for_update().get(name="Ada")
            for title, price in ("Notes", 1), ("Debts", -1):
                with self.assertRaises(IntegrityError), transaction.atomic():
                    Book.objects.create(author=ada, title=title, price=price, added=LATE_EVENING)
            Book.objects.create(author=ada, title="Notes", price=1, added=LATE_EVENING, in_print=False)
        self.assertEqual(ada.book_set.count(), 2)
        with self.assertRaises(IntegrityError), transaction.atomic():  # The foreign key is checked at commit.
            Book.objects.create(author_id=999, title="Orphan", price=1, added=LATE_EVENING)
        self.assertEqual(Book.objects.filter(in_print=False).delete(), (1, {"library.Book": 1}))
        self.assertEqual(Author.objects.get_or_create(name="Ada"), (ada, False))

    def test_4_admin(self):
        User.objects.create_superuser("root", password="a password")
        browser = Client()
        self.assertEqual(browser.post("/admin/login/", {"username": "root", "password": "a password"}).status_code, 302)
        page = browser.get("/admin/library/book/", {"q": "volume", "added__year": 2026}).content.decode()
        self.assertIn("4 results", page)
        book = Book.objects.get(title="Notes")
        url = f"/admin/library/book/{book.pk}/change/"
        page = browser.get(url).content.decode()
        self.assertIn('value="12.50"', page)
        self.assertIn(">Alan</option>", page)
        form = {"author": book.author_id, "title": "Sketch", "price": "13", "tags": [Tag.objects.get().pk]}
        self.assertEqual(browser.post(url, form).status_code, 302)
        book.refresh_from_db()
        self.assertEqual((book.title, book.price, book.tags.count()), ("Sketch", 13, 1))
        self.assertEqual(LogEntry.objects.get().object_id, str(book.pk))
        self.assertEqual(browser.get(f"/admin/auth/user/{User.objects.get().pk}/change/").status_code, 200)

    def test_5_introspection(self):
        models = manage("inspectdb")
        for line in (
            "name = models.CharField(unique=True, max_length=120)",
            "last_ip = models.GenericIPAddressField(blank=True, null=True)",
            "price = models.DecimalField(max_digits=10, decimal_places=2)",
            "author = models.ForeignKey(LibraryAuthor, models.DO_NOTHING)",
            "details = models.JSONField()",
            "loan = models.DurationField(blank=True, null=True)",
            "id = models.BigAutoField(primary_key=True)",
            "unique_together = (('book', 'tag'),)",
        ):
            self.assertIn(line, models)
        with connection.cursor() as c:
            found = connection.introspection.get_constraints(c, "library_book")
            sequences = connection.introspection.get_sequences(c, "library_book")
        self.assertEqual(sequences, [{"name": "library_book_id_seq", "table": "library_book", "column": "id"}])
        self.assertEqual(found["book_newest"]["orders"], ["DESC", "ASC"])
        self.assertEqual(found["book_details"]["type"], "gin")
        self.assertEqual((found["book_price"]["check"], found["book_price"]["columns"]), (True, ["price"]))
        self.assertEqual((found["book_once"]["unique"], found["book_once"]["columns"]), (True, ["author_id", "title"]))

    def test_6_flush_and_migrate_back(self):
        manage("flush", "--no-input")
        self.assertEqual((Book.objects.count(), Author.objects.create(name="Grace").pk), (0, 1))
        manage("migrate", "library", "zero")
        self.assertEqual([t for t in connection.introspection.table_names() if t.startswith("library")], [])


if __name__ == "__main__":
    unittest.main()
