import asyncio
import enum
import os
from decimal import Decimal
from pathlib import Path

import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from sqlalchemy import orm
from sqlalchemy.dialects import postgresql as pg
from sqlalchemy.ext.asyncio import create_async_engine
from steps import URL, done, raises, same, step, write

engine = sa.create_engine(URL.replace("postgresql:", "postgresql+psycopg:"))
Base = orm.declarative_base()


class Shelf(Base):
    __tablename__ = "shelf"
    id = sa.Column(sa.Integer, primary_key=True)
    label = sa.Column(sa.String(40), unique=True, nullable=False, comment="shown on the edge")
    made = sa.Column(sa.DateTime(timezone=True), server_default=sa.func.now())
    books = orm.relationship("Book", cascade="all, delete-orphan", order_by="Book.id")


class Book(Base):
    __tablename__ = "book"
    id = sa.Column(sa.BigInteger, sa.Identity(), primary_key=True)
    shelf_id = sa.Column(sa.ForeignKey("shelf.id", ondelete="CASCADE"), index=True)
    title = sa.Column(sa.String(50), server_default="none")
    facts = sa.Column(pg.JSONB)
    tags = sa.Column(pg.ARRAY(sa.Text))


config = Config("alembic.ini", attributes={"engine": engine, "metadata": Base.metadata})
command.init(config, "migrations")
write("migrations/env.py", """
    from alembic import context
    given = context.config.attributes
    with given["engine"].connect() as connection:
        context.configure(connection=connection, target_metadata=given["metadata"], compare_server_default=True)
        with context.begin_transaction():
            context.run_migrations()
""")


def advance(name):
    script = command.revision(config, name, autogenerate=True, rev_id=name)
    try:
        command.upgrade(config, "head")
    except Exception:
        os.remove(script.path)
        raise


@step
def migrate():
    advance("one")
    with orm.Session(engine) as session, session.begin():
        session.add_all(Shelf(label=label, books=[Book(title=f"{label}{i}", facts={"n": i}, tags=["x"]) for i in range(3)]) for label in "ab")


@step
def second_migration():
    Book.price = sa.Column(sa.Numeric(8, 2), nullable=False, server_default="1.50")
    Book.__table__.c.title.type = sa.String(200)
    Book.__table__.append_constraint(sa.UniqueConstraint("shelf_id", "title", name="one_title"))
    advance("two")


@step
def nothing_left_to_migrate():
    command.check(config)


@step
def rows_and_relations():
    with orm.Session(engine) as session, session.begin():
        for load in (orm.joinedload, orm.selectinload):
            same([len(s.books) for s in session.scalars(sa.select(Shelf).options(load(Shelf.books)).limit(2)).unique()], [3, 3])
        same(session.scalar(sa.select(sa.func.sum(Book.price)).where(Book.facts["n"].as_integer() > 0, Book.tags.contains(["x"]))), Decimal(6))
        session.execute(pg.insert(Shelf).values(label="a").on_conflict_do_update(index_elements=["label"], set_={"label": "c"}))
        session.delete(session.get(Shelf, 2, with_for_update=True))
        same(len(list(session.scalars(sa.select(Book).execution_options(yield_per=2)))), 3)


@step
def transactions():
    with orm.Session(engine) as session:
        def twice():
            with session.begin_nested():
                session.add(Shelf(label="new"))
        twice()
        same(raises(sa.exc.IntegrityError, twice).orig.diag.constraint_name, "shelf_label_key")
        session.rollback()
        same(session.query(Shelf).filter_by(label="new").count(), 0)


@step
def reflect_with_asyncpg():
    async def reflect():
        other = create_async_engine(URL.replace("postgresql:", "postgresql+asyncpg:"), poolclass=sa.NullPool)
        async with other.connect() as connection:
            await connection.run_sync((found := sa.MetaData()).reflect)
            same((await connection.execute(found.tables["book"].select())).first().tags, ["x"])
            same([key.target_fullname for key in found.tables["book"].foreign_keys], ["shelf.id"])
    asyncio.run(reflect())


@step
def enum_column():
    Kind = enum.Enum("Kind", "small large")
    box = sa.Table("box", Base.metadata, sa.Column("id", sa.Integer, primary_key=True), sa.Column("kind", sa.Enum(Kind)))
    advance("three")
    with engine.begin() as connection:
        connection.execute(box.insert(), [{"kind": Kind.large}, {"kind": Kind.small}])
        same(connection.scalars(sa.select(box.c.kind).order_by(box.c.kind)).all(), [Kind.small, Kind.large])


@step
def failed_migration_is_mended():
    script = command.revision(config, "four", rev_id="four")
    text = Path(script.path).read_text().replace("    pass", "    op.add_column('book', sa.Column('isbn', sa.Text)); op.execute('SELECT 1 / 0')", 1)
    write(script.path, text)
    raises(sa.exc.DataError, lambda: command.upgrade(config, "head"))
    write(script.path, text.replace("1 / 0", "1"))
    command.upgrade(config, "head")


@step
def migrate_back():
    command.downgrade(config, "base")
    same(sa.inspect(engine).get_table_names(), ["alembic_version"])


done()
