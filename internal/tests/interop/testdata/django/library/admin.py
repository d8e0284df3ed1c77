from django.contrib import admin

from .models import Author, Book


@admin.register(Book)
class BookAdmin(admin.ModelAdmin):
    list_display = ["title", "author", "price"]
    list_filter = ["in_print", "author"]
    search_fields = ["title", "author__name"]
    date_hierarchy = "added"
    fields = ["author", "title", "price", "tags"]


admin.site.register(Author)
