import io
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

from steps import done, psql, raises, same, sh, step, write

MODELS = """
import uuid
from django.conf import settings
from django.contrib.postgres.indexes import GinIndex
from django.contrib.postgres.search import SearchVector, SearchVectorField
from django.db import models
class Tag(models.Model):
    name = models.SlugField(unique=True)
class Review(models.Model):
    title = models.CharField(max_length=50)
    body = models.TextField(null=True)
    words = SearchVectorField(null=True)
    class Meta:
        indexes = [GinIndex(fields=["words"], name="by_words"), GinIndex(SearchVector("title", "body", config="english"), name="by_texts")]
class Shelf(models.Model):
    label = models.CharField(max_length=40, db_index=True)
    owner = models.ForeignKey(settings.AUTH_USER_MODEL, models.SET_NULL, null=True, blank=True)
    made = models.DateTimeField(auto_now_add=True)
class Book(models.Model):
    shelf = models.ForeignKey(Shelf, models.CASCADE)
    title = models.CharField(max_length=50)
    copies = models.PositiveIntegerField(default=0)
    price = models.DecimalField(max_digits=8, decimal_places=2, default=0)
    facts = models.JSONField(default=dict)
    code = models.UUIDField(default=uuid.uuid4)
    tags = models.ManyToManyField(Tag)
"""
LATER = MODELS.replace("max_length=50", "max_length=200") + """
    lender = models.ForeignKey(settings.AUTH_USER_MODEL, models.SET_NULL, null=True)
    loan = models.DurationField(null=True)
    is_new = models.BooleanField(default=True)
    class Meta:
        constraints = [models.UniqueConstraint(fields=["shelf", "title"], name="one_title"),
                       models.CheckConstraint(condition=models.Q(price__gte=0), name="not_negative")]
        indexes = [models.Index(fields=["-price"])]
"""
manage = lambda *words: sh(sys.executable, "manage.py", *words)
sh("django-admin", "startproject", "site1", ".")
with open("site1/settings.py", "a") as settings:
    settings.write("""
INSTALLED_APPS += ["books", "django.contrib.postgres"]
ALLOWED_HOSTS = ["testserver"]
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "journey"}}
""")
write("books/__init__.py", "")
write("books/models.py", MODELS)
write("books/admin.py", """
    from django.contrib import admin
    from .models import Shelf
    admin.site.register(Shelf, search_fields=["label"], list_filter=["made"], date_hierarchy="made")
""")
write("books/tests.py", """
    from django.test import TestCase, TransactionTestCase
    from .models import Shelf
    class Both:
        def test_one(self):
            Shelf.objects.create(label="a").book_set.create(title="b")
            self.assertEqual(Shelf.objects.count(), 1)
        test_two = test_one
    class RolledBack(Both, TestCase): pass
    class Flushed(Both, TransactionTestCase):
        reset_sequences = True
""")


@step
def migrate():
    manage("makemigrations", "books")
    manage("migrate")
    psql("INSERT INTO books_shelf (label, made) VALUES ('old', now());"
         "INSERT INTO books_book (shelf_id, title, copies, price, facts, code) VALUES (1, 'Old', 1, 1, '{}', gen_random_uuid())")


write("books/models.py", LATER)
os.environ["DJANGO_SETTINGS_MODULE"] = "site1.settings"
import django

django.setup()
from books.models import Book, Review, Shelf, Tag
from django.contrib.auth.models import User
from django.contrib.postgres.search import SearchHeadline, SearchQuery, SearchRank, SearchVector
from django.core.management import call_command
from django.db import IntegrityError, connection, transaction
from django.db.models import Count, Exists, F, OuterRef, Sum, Window
from django.db.models.functions import Rank, TruncMonth
from django.test import Client


def command(*words):
    call_command(*words, stdout=(out := io.StringIO()))
    return out.getvalue()


@step
def second_migration():
    command("makemigrations", "books")
    command("migrate")
    same(Book.objects.get().is_new, True)


@step
def admin_and_login():
    User.objects.create_superuser("root", password="secret")
    browser = Client()
    same(browser.post("/admin/login/", {"username": "root", "password": "secret"}).status_code, 302)
    same(browser.post("/admin/books/shelf/add/", {"label": "Poems"}).status_code, 302)
    for page in ("", "auth/user/", "auth/user/1/change/", "books/shelf/?q=poe", "books/shelf/2/history/"):
        same(browser.get(f"/admin/{page}").status_code, 200)
    same(browser.post("/admin/books/shelf/2/delete/", {"post": "yes"}).status_code, 302)


@step
def rows_and_relations():
    shelf = Shelf.objects.create(label="new")
    books = Book.objects.bulk_create(Book(shelf=shelf, title=f"T{i}", price=i, facts={"a": {"n": i}}) for i in range(4))
    books[0].tags.set([Tag.objects.get_or_create(name=name)[0] for name in "ab"])
    for book in books:
        book.copies = 2
    Book.objects.bulk_update(books, ["copies"])
    Book.objects.update_or_create(shelf=shelf, title="T3", defaults={"price": Decimal("3.50")})
    same(shelf.book_set.aggregate(s=Sum(F("price") * F("copies")))["s"], Decimal("13.00"))
    same([len(b.tags.all()) for b in shelf.book_set.prefetch_related("tags").order_by("id")], [2, 0, 0, 0])
    same([s.n for s in Shelf.objects.annotate(n=Count("book")).order_by("id")], [1, 4])
    same(Book.objects.filter(facts__a__n__gte=2, facts__has_key="a", title__istartswith="t").count(), 2)
    same(Shelf.objects.filter(Exists(Book.objects.filter(shelf=OuterRef("pk"), price__gt=3))).count(), 1)
    same(Book.objects.annotate(r=Window(Rank(), order_by="-price")).filter(r=1).get().title, "T3")
    same([m["n"] for m in Shelf.objects.values(m=TruncMonth("made")).annotate(n=Count("id"))], [2])
    same(len(list(Book.objects.iterator(chunk_size=2))), 5)


@step
def text_search():
    texts = [("Cheese", "Toast with melted cheeses"), ("Pizza", "Tomatoes and cheese"), ("Soup", None)]
    Review.objects.bulk_create(Review(title=title, body=body) for title, body in texts)
    titles = lambda reviews: [review.title for review in reviews]
    reviews = Review.objects.order_by("title")
    same(titles(reviews.filter(body__search="tomato")), ["Pizza"])

    by_texts = reviews.annotate(found=SearchVector("title", "body", config="english")).filter(found="soups")
    same(titles(by_texts), ["Soup"])
    assert "by_texts" in by_texts.explain(), by_texts.explain()

    Review.objects.update(words=SearchVector("title", weight="A") + SearchVector("body", weight="B"))
    same(reviews.get(title="Soup").words, "'soup':1A")
    same(titles(reviews.filter(words=SearchQuery("cheese") & ~SearchQuery("melted cheese", search_type="phrase"))), ["Pizza"])
    same(titles(reviews.filter(words=SearchQuery("soup or toast", search_type="websearch"))), ["Cheese", "Soup"])
    assert "by_words" in reviews.filter(words=SearchQuery("piz:*", search_type="raw")).explain()

    query = SearchQuery("cheese", config="english")
    ranked = reviews.annotate(rank=SearchRank(F("words"), query, weights=[0.1, 0.2, 0.3, 0.9])).filter(rank__gte=0.1)
    same([(review.title, round(review.rank, 3)) for review in ranked.order_by("-rank")], [("Cheese", 0.593), ("Pizza", 0.182)])
    covered = reviews.annotate(rank=SearchRank(F("words"), query, cover_density=True, normalization=32))
    same(round(covered.get(title="Pizza").rank, 3), 0.286)
    marked = reviews.annotate(line=SearchHeadline("body", query, start_sel="<i class='a'>", stop_sel="</i>", max_words=20))
    same(marked.get(title="Pizza").line, "Tomatoes and <i class='a'>cheese</i>")


@step
def transactions():
    with transaction.atomic():
        Tag.objects.create(name="kept")
        raises(IntegrityError, transaction.atomic(lambda: Tag.objects.create(name="kept")))
        Book.objects.select_for_update(of=["self"]).select_related("shelf").get(title="Old").save()
    raises(IntegrityError, lambda: Book.objects.create(shelf_id=999, title="lost"))
    same(Tag.objects.filter(name="kept").count(), 1)


@step
def concurrent_requests():
    def request(i):
        try:
            Tag.objects.get_or_create(name=f"hot{i // 4}")
            with transaction.atomic():
                book = Book.objects.select_for_update().get(title="Old")
                book.copies += 1
                book.save()
        finally:
            connection.close()
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(request, range(40)))
    same(Book.objects.get(title="Old").copies, 41)


@step
def fixtures():
    command("dumpdata", "books.Book", "books.Shelf", "books.Tag", "-o", "books.json")
    command("flush", "--no-input")
    command("loaddata", "books.json")
    same((Book.objects.count(), Shelf.objects.create(label="next").id), (5, 4))


@step
def inspectdb():
    text = command("inspectdb", "books_book")
    assert "models.ForeignKey('BooksShelf'" in text and "max_digits=8" in text and "unique_together" in text, text[-400:]


@step
def test_database():
    manage("test", "books", "--no-input")


@step
def migrate_back():
    assert "books_book" in connection.introspection.table_names(), "nothing was migrated"
    command("migrate", "books", "zero")
    assert "books_book" not in connection.introspection.table_names()


done()
