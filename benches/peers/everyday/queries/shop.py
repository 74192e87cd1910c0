"""The queries of a shop."""

from rethinkdb import r

from peers.everyday.dataset import days_ago
from peers.everyday.queries.idioms import lookup, lookup_name, with_name, with_prefix
from peers.everyday.query import Aggregate, Find, Query

USERS = r.table("users")
PRODUCTS = r.table("products")
ORDERS = r.table("orders")
REVIEWS = r.table("reviews")

WEEK_AGO = days_ago(7)
MONTH_AGO = days_ago(30)
CART = [3, 14, 15, 65, 92]

QUERIES = [
    Query(
        "shop/user-by-email",
        naive=USERS.filter(lambda user: user["email"].downcase() == "user42@example.com"),
        tuned=USERS.get_all("user42@example.com", index="email_lower"),
        sql="SELECT * FROM users WHERE lower(email) = 'user42@example.com'",
        mongodb=Find("users", {"email": "user42@example.com"}, ignores_case=True),
    ),
    Query(
        "shop/users-in-city",
        naive=USERS.filter({"address": {"city": "city-1"}}).pluck("id", "name"),
        tuned=USERS.get_all("city-1", index="address_city").pluck("id", "name"),
        sql="SELECT id, name FROM users WHERE address->>'city' = 'city-1'",
        mongodb=Find("users", {"address.city": "city-1"}, {"name": 1}),
    ),
    Query(
        "shop/products-in-cart",
        naive=PRODUCTS.filter(lambda product: r.expr(CART).contains(product["id"])),
        tuned=PRODUCTS.get_all(*CART),
        sql=f"SELECT * FROM products WHERE id = ANY(ARRAY{CART})",
        mongodb=Find("products", {"_id": {"$in": CART}}),
    ),
    Query(
        "shop/category-by-price",
        naive=PRODUCTS.filter({"category": "category-3"}).filter(r.row["stock"] > 0).order_by("price", "id").limit(20),
        tuned=(
            with_prefix(PRODUCTS, "category_price", "category-3")
            .order_by("id", index="category_price")
            .filter(r.row["stock"] > 0)
            .limit(20)
        ),
        sql="SELECT * FROM products WHERE category = 'category-3' AND stock > 0 ORDER BY price, id LIMIT 20",
        mongodb=Find(
            "products", {"category": "category-3", "stock": {"$gt": 0}}, sort={"price": 1, "_id": 1}, limit=20
        ),
        is_ordered=True,
    ),
    Query(
        "shop/count-in-price-range",
        naive=PRODUCTS.filter((r.row["price"] >= 5000) & (r.row["price"] < 15000)).count(),
        tuned=PRODUCTS.between(5000, 15000, index="price").count(),
        sql="SELECT count(*) FROM products WHERE price >= 5000 AND price < 15000",
        mongodb=Aggregate("products", {"$match": {"price": {"$gte": 5000, "$lt": 15000}}}, {"$count": "value"}),
    ),
    Query(
        "shop/cheap-with-tag",
        naive=PRODUCTS.filter(lambda product: product["tags"].contains("tag-1") & (product["price"] < 20000)),
        tuned=PRODUCTS.get_all("tag-1", index="tags").filter(r.row["price"] < 20000),
        sql="SELECT * FROM products WHERE tags @> ARRAY['tag-1'] AND price < 20000",
        mongodb=Find("products", {"tags": "tag-1", "price": {"$lt": 20000}}),
    ),
    Query(
        "shop/lowest-price",
        naive=PRODUCTS["price"].min(),
        tuned=PRODUCTS.min(index="price")["price"],
        sql="SELECT min(price) FROM products",
        mongodb=Find("products", {}, {"_id": 0, "price": 1}, sort={"price": 1}, limit=1),
    ),
    Query(
        "shop/categories",
        naive=PRODUCTS["category"].distinct(),
        tuned=PRODUCTS.group("category").count().ungroup()["group"],
        sql="SELECT DISTINCT category FROM products",
        mongodb=Aggregate("products", {"$group": {"_id": "$category"}}),
    ),
    Query(
        "shop/dearest-in-each-category",
        naive=PRODUCTS.group("category").order_by(r.desc("price")).limit(3)["price"].ungroup(),
        tuned=(
            PRODUCTS.group("category")
            .count()
            .ungroup()
            .merge(
                lambda row: {
                    "reduction": with_prefix(PRODUCTS, "category_price", row["group"])
                    .order_by(index=r.desc("category_price"))
                    .limit(3)["price"]
                    .coerce_to("array")
                }
            )
        ),
        sql=(
            "SELECT category AS id, "
            "ARRAY(SELECT price FROM products WHERE category = c.category ORDER BY price DESC LIMIT 3) AS value "
            "FROM (SELECT DISTINCT category FROM products) c"
        ),
        mongodb=Aggregate(
            "products", {"$group": {"_id": "$category", "value": {"$maxN": {"input": "$price", "n": 3}}}}
        ),
    ),
    Query(
        "shop/order-history",
        naive=ORDERS.filter({"customer": 7}).order_by(r.desc("created")),
        tuned=ORDERS.get_all(7, index="customer").order_by(r.desc("created")),
        sql="SELECT * FROM orders WHERE customer = 7 ORDER BY created DESC",
        mongodb=Find("orders", {"customer": 7}, sort={"created": -1}),
        is_ordered=True,
    ),
    Query(
        "shop/pending-with-customers",
        naive=(
            ORDERS.filter({"status": "pending"})
            .order_by("created")
            .limit(50)
            .inner_join(USERS, lambda order, user: order["customer"] == user["id"])
            .map(with_name)
        ),
        tuned=(
            with_prefix(ORDERS, "status_created", "pending")
            .order_by(index="status_created")
            .limit(50)
            .eq_join("customer", USERS, ordered=True)
            .map(with_name)
        ),
        sql=(
            "SELECT o.*, u.name FROM orders o JOIN users u ON u.id = o.customer "
            "WHERE status = 'pending' ORDER BY o.created LIMIT 50"
        ),
        mongodb=Aggregate(
            "orders",
            {"$match": {"status": "pending"}},
            {"$sort": {"created": 1}},
            {"$limit": 50},
            *lookup_name("users", "customer"),
        ),
        is_ordered=True,
    ),
    Query(
        "shop/revenue-of-period",
        naive=ORDERS.filter(r.row["created"].during(MONTH_AGO, WEEK_AGO)).sum("total"),
        tuned=ORDERS.between(MONTH_AGO, WEEK_AGO, index="created").sum("total"),
        sql=f"SELECT sum(total) FROM orders WHERE created >= '{MONTH_AGO}' AND created < '{WEEK_AGO}'",
        mongodb=Aggregate(
            "orders",
            {"$match": {"created": {"$gte": MONTH_AGO, "$lt": WEEK_AGO}}},
            {"$group": {"_id": None, "value": {"$sum": "$total"}}},
            {"$unset": "_id"},
        ),
    ),
    Query(
        "shop/best-customers",
        naive=(
            ORDERS.filter(r.row["created"] >= MONTH_AGO)
            .group("customer")
            .sum("total")
            .ungroup()
            .order_by(r.desc("reduction"), "group")
            .limit(10)
        ),
        tuned=(
            ORDERS.between(MONTH_AGO, r.maxval, index="created")
            .group("customer")
            .sum("total")
            .ungroup()
            .order_by(r.desc("reduction"), "group")
            .limit(10)
        ),
        sql=(
            f"SELECT customer AS id, sum(total) AS value FROM orders WHERE created >= '{MONTH_AGO}' "
            "GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10"
        ),
        mongodb=Aggregate(
            "orders",
            {"$match": {"created": {"$gte": MONTH_AGO}}},
            {"$group": {"_id": "$customer", "value": {"$sum": "$total"}}},
            {"$sort": {"value": -1, "_id": 1}},
            {"$limit": 10},
        ),
        is_ordered=True,
    ),
    Query(
        "shop/bestsellers",
        naive=(
            ORDERS.filter(r.row["created"] >= WEEK_AGO)
            .concat_map(r.row["items"])
            .group("product")
            .sum("quantity")
            .ungroup()
            .order_by(r.desc("reduction"), "group")
            .limit(10)
        ),
        tuned=(
            ORDERS.between(WEEK_AGO, r.maxval, index="created")
            .concat_map(r.row["items"])
            .group("product")
            .sum("quantity")
            .ungroup()
            .order_by(r.desc("reduction"), "group")
            .limit(10)
        ),
        sql=(
            "SELECT product AS id, sum(quantity) AS value "
            "FROM orders, jsonb_to_recordset(items) AS item(product int, quantity int) "
            f"WHERE created >= '{WEEK_AGO}' GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10"
        ),
        mongodb=Aggregate(
            "orders",
            {"$match": {"created": {"$gte": WEEK_AGO}}},
            {"$unwind": "$items"},
            {"$group": {"_id": "$items.product", "value": {"$sum": "$items.quantity"}}},
            {"$sort": {"value": -1, "_id": 1}},
            {"$limit": 10},
        ),
        is_ordered=True,
    ),
    Query(
        "shop/products-with-ratings",
        naive=(
            PRODUCTS.filter(r.row["tags"].contains("tag-2")).map(
                lambda product: {
                    "id": product["id"],
                    "rating": REVIEWS.filter({"product": product["id"]}).avg("stars").default(None),
                }
            )
        ),
        tuned=(
            PRODUCTS.get_all("tag-2", index="tags").map(
                lambda product: {
                    "id": product["id"],
                    "rating": REVIEWS.get_all(product["id"], index="product").avg("stars").default(None),
                }
            )
        ),
        sql=(
            "SELECT id, (SELECT avg(stars) FROM reviews WHERE product = p.id) AS rating "
            "FROM products p WHERE tags @> ARRAY['tag-2']"
        ),
        mongodb=Aggregate(
            "products",
            {"$match": {"tags": "tag-2"}},
            lookup("reviews", "_id", "product"),
            {"$project": {"rating": {"$avg": "$found.stars"}}},
        ),
    ),
    Query(
        "shop/orders-from-city",
        naive=(
            USERS.inner_join(ORDERS, lambda user, order: user["id"] == order["customer"])
            .filter(r.row["left"]["address"]["city"] == "city-1")
            .count()
        ),
        tuned=(
            USERS.get_all("city-1", index="address_city").sum(
                lambda user: ORDERS.get_all(user["id"], index="customer").count()
            )
        ),
        sql="SELECT count(*) FROM users u JOIN orders o ON o.customer = u.id WHERE address->>'city' = 'city-1'",
        mongodb=Aggregate(
            "users",
            {"$match": {"address.city": "city-1"}},
            lookup("orders", "_id", "customer"),
            {"$unwind": "$found"},
            {"$count": "value"},
        ),
    ),
]
