"""Generates a revision from the difference between the models and the database, and upgrades to it."""

import os
from pathlib import Path

import sqlalchemy as sa
from alembic import command
from alembic.config import Config

ENV = """
from alembic import context

context.configure(**context.config.attributes, render_as_batch=True)
with context.begin_transaction():
    context.run_migrations()
"""

models = sa.MetaData()
sa.Table(
    "orders",
    models,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("item", sa.Text, index=True, nullable=os.environ["MIGRATION"] == "1"),
)
sa.Table(
    "lines",
    models,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("parent", sa.ForeignKey("orders.id", ondelete="CASCADE")),
)

scheme, address = os.environ["DATABASE_URL"].split(":", 1)
if scheme == "file":
    engine = sa.create_engine(f"sqlite:///{address}")
else:
    engine = sa.create_engine(f"sqlite+libsql:{address}", connect_args={"auth_token": os.environ["MOSAIK_SQL_TOKEN"]})

folder = Path(f"revisions-{scheme}")
config = Config(f"{folder}.ini")
if not folder.exists():
    command.init(Config(f"{folder}.ini"), str(folder))
    (folder / "env.py").write_text(ENV)

with engine.begin() as connection:
    config.attributes.update(connection=connection, target_metadata=models)
    command.revision(config, autogenerate=True)
    command.upgrade(config, "head")
    command.check(config)
