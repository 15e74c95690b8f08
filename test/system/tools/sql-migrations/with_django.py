"""Runs `makemigrations` and `migrate`, which includes the history of Django's own `auth` application."""

import os
from pathlib import Path

import django
from django.conf import settings
from django.core.management import call_command

MODELS = """
from django.db import models

class Order(models.Model):
    item = models.TextField(db_index=True, {item})
    class Meta:
        db_table = "orders"

class Line(models.Model):
    order = models.ForeignKey(Order, models.CASCADE, db_column="parent")
    class Meta:
        db_table = "lines"
"""

Path("shop").mkdir(exist_ok=True)
Path("shop/__init__.py").touch()
Path("shop/models.py").write_text(MODELS.format(item="null=True" if os.environ["MIGRATION"] == "1" else "default='tea'"))

url = os.environ["DATABASE_URL"]
if url.startswith("file:"):
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": url}
else:
    database = {"ENGINE": "django_libsql", "NAME": url, "AUTH_TOKEN": os.environ["MOSAIK_SQL_TOKEN"]}

settings.configure(
    DATABASES={"default": database},
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "shop"],
    DEFAULT_AUTO_FIELD="django.db.models.AutoField",
)
django.setup()
call_command("makemigrations", "shop", interactive=False)
call_command("migrate", interactive=False)
