"""Prints what SQLAlchemy and asyncpg learn about the tables of schema.sql, and the results of an ORM session."""

import asyncio
from datetime import UTC, datetime
from decimal import Decimal

import asyncpg
from sqlalchemy import (
    JSON,
    DateTime,
    Engine,
    ForeignKey,
    MetaData,
    Numeric,
    String,
    create_engine,
    func,
    inspect,
    select,
)
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, joinedload, mapped_column, relationship, selectinload


class Base(DeclarativeBase):
    pass


class Author(Base):
    __tablename__ = "authors"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(String(40), unique=True)
    created: Mapped[datetime] = mapped_column(DateTime(timezone=True), server_default=func.now())
    books: Mapped[list["Book"]] = relationship(cascade="all, delete-orphan", order_by="Book.id")


class Book(Base):
    __tablename__ = "books"
    id: Mapped[int] = mapped_column(primary_key=True)
    author_id: Mapped[int] = mapped_column(ForeignKey("authors.id"), index=True)
    price: Mapped[Decimal] = mapped_column(Numeric(6, 2))
    facts: Mapped[dict[str, int] | None] = mapped_column(JSON)


def reflect(engine: Engine) -> None:
    inspector = inspect(engine)
    print(inspector.default_schema_name, inspector.get_schema_names(), sorted(inspector.get_table_names()))
    print(inspector.get_view_names(), sorted(inspector.get_sequence_names()), inspector.get_enums())
    print(inspector.has_table("orders"), inspector.has_table("lines"), inspector.has_index("orders", "orders_by_day"))
    for schema, table in [(None, "customers"), (None, "orders"), ("billing", "lines"), (None, "adults")]:
        print(table, inspector.get_table_comment(table, schema), inspector.get_pk_constraint(table, schema))
        for kind in ["columns", "foreign_keys", "indexes", "unique_constraints", "check_constraints"]:
            for item in getattr(inspector, f"get_{kind}")(table, schema):
                print(" ", kind, item)
    metadata = MetaData()
    metadata.reflect(engine, schema="billing")
    print([table.fullname for table in metadata.sorted_tables])


def use_orm(engine: Engine) -> None:
    Base.metadata.create_all(engine)
    # This one must find the tables.
    Base.metadata.create_all(engine)
    with Session(engine) as session:
        ann = Author(name="Ann", books=[Book(price=Decimal("9.5"), facts={"pages": 90}), Book(price=Decimal(20))])
        session.add_all([ann, Author(name="Bob", books=[Book(price=Decimal(1))]), Author(name="Cy")])
        session.commit()
        print(ann.id, ann.created <= datetime.now(UTC), [(book.id, book.price, book.facts) for book in ann.books])
        totals = select(Author.name, func.sum(Book.price)).outerjoin(Book).group_by(Author.id).order_by(Author.name)
        print(session.execute(totals).all())
        print(session.scalars(select(Author.name).where(Author.books.any(Book.facts["pages"].as_integer() > 5))).all())
        for load in (joinedload, selectinload):
            session.expire_all()
            page = select(Author).options(load(Author.books)).order_by(Author.id).limit(2).offset(1)
            print([(author.name, len(author.books)) for author in session.scalars(page).unique()])
        session.get_one(Book, 3, with_for_update=True).price += 1
        try:
            with session.begin_nested():
                session.add(Author(name="Ann"))
        except IntegrityError as error:
            print(type(error.orig).__name__)
        session.delete(ann)
        session.commit()
        print(session.execute(select(Book.id, Book.price)).all())
    Base.metadata.drop_all(engine)
    print(inspect(engine).has_table("books"))


async def introspect_types() -> None:
    """asyncpg asks the catalog about the types of arrays, and about those that get another codec."""
    connection = await asyncpg.connect()
    statement = await connection.prepare("select $1::int8[] as a, $2::numeric[] as b, $3::varchar[] as c")
    print(statement.get_parameters(), await statement.fetch([1, None], [Decimal("1.50")], []))
    await connection.set_type_codec("numeric", schema="pg_catalog", encoder=str, decoder=float)
    print(await connection.fetchval("select 1.50"))
    await connection.close()


if __name__ == "__main__":
    # The PG variables name the server.
    database = create_engine("postgresql+psycopg://")
    asyncio.run(introspect_types())
    use_orm(database)
    reflect(database)
