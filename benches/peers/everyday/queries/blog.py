"""The queries of a blog."""

from rethinkdb import r

from peers.everyday.dataset import days_ago
from peers.everyday.queries.idioms import lookup, lookup_name, newest, with_name
from peers.everyday.query import Aggregate, Find, Query

USERS = r.table("users")
POSTS = r.table("posts")
COMMENTS = r.table("comments")
PUBLISHED = POSTS.filter({"status": "published"})

YEAR_AGO = days_ago(365)
FOLLOWED = [1, 2, 3, 5, 8]

QUERIES = [
    Query(
        "blog/front-page",
        naive=PUBLISHED.order_by(r.desc("created")).limit(5),
        tuned=newest(POSTS, "status", "published").limit(5),
        sql="SELECT * FROM posts WHERE status = 'published' ORDER BY created DESC LIMIT 5",
        mongodb=Find("posts", {"status": "published"}, sort={"created": -1}, limit=5),
        is_ordered=True,
    ),
    Query(
        "blog/sixth-page",
        naive=PUBLISHED.order_by(r.desc("created")).pluck("id", "title").skip(100).limit(20),
        tuned=newest(POSTS, "status", "published").slice(100, 120).pluck("id", "title"),
        sql="SELECT id, title FROM posts WHERE status = 'published' ORDER BY created DESC OFFSET 100 LIMIT 20",
        mongodb=Find("posts", {"status": "published"}, {"title": 1}, sort={"created": -1}, skip=100, limit=20),
        is_ordered=True,
    ),
    Query(
        "blog/post-with-author",
        naive=POSTS.merge(lambda post: {"name": USERS.get(post["author"])["name"]}).filter({"slug": "post-42"}),
        tuned=POSTS.get_all("post-42", index="slug").merge(lambda post: {"name": USERS.get(post["author"])["name"]}),
        sql="SELECT p.*, u.name FROM posts p JOIN users u ON u.id = p.author WHERE slug = 'post-42'",
        mongodb=Aggregate("posts", {"$match": {"slug": "post-42"}}, *lookup_name("users", "author")),
    ),
    Query(
        "blog/next-post",
        naive=PUBLISHED.filter(r.row["created"] > YEAR_AGO).min("created"),
        tuned=(
            POSTS.between(["published", YEAR_AGO], ["published", r.maxval], index="status_created", left_bound="open")
            .order_by(index="status_created")
            .nth(0)
        ),
        sql=f"SELECT * FROM posts WHERE status = 'published' AND created > '{YEAR_AGO}' ORDER BY created LIMIT 1",
        mongodb=Find("posts", {"status": "published", "created": {"$gt": YEAR_AGO}}, sort={"created": 1}, limit=1),
    ),
    Query(
        "blog/published-by-author",
        naive=PUBLISHED.filter({"author": 3}).pluck("id", "title"),
        tuned=POSTS.get_all(3, index="author").filter({"status": "published"}).pluck("id", "title"),
        sql="SELECT id, title FROM posts WHERE status = 'published' AND author = 3",
        mongodb=Find("posts", {"status": "published", "author": 3}, {"title": 1}),
    ),
    Query(
        "blog/tag-page",
        naive=PUBLISHED.filter(r.row["tags"].contains("tag-1")).order_by(r.desc("created")).limit(10),
        tuned=(
            POSTS.get_all("tag-1", index="tags").filter({"status": "published"}).order_by(r.desc("created")).limit(10)
        ),
        sql="SELECT * FROM posts WHERE status = 'published' AND tags @> ARRAY['tag-1'] ORDER BY created DESC LIMIT 10",
        mongodb=Find("posts", {"status": "published", "tags": "tag-1"}, sort={"created": -1}, limit=10),
        is_ordered=True,
    ),
    Query(
        "blog/followed-authors",
        naive=(
            POSTS.filter(lambda post: r.expr(FOLLOWED).contains(post["author"])).order_by(r.desc("created")).limit(20)
        ),
        tuned=POSTS.get_all(*FOLLOWED, index="author").order_by(r.desc("created")).limit(20),
        sql=f"SELECT * FROM posts WHERE author = ANY(ARRAY{FOLLOWED}) ORDER BY created DESC LIMIT 20",
        mongodb=Find("posts", {"author": {"$in": FOLLOWED}}, sort={"created": -1}, limit=20),
        is_ordered=True,
    ),
    Query(
        "blog/most-viewed",
        naive=POSTS.order_by(r.desc("views"), "id").pluck("id", "title").limit(10),
        tuned=POSTS.order_by(r.desc("views"), "id").limit(10).pluck("id", "title"),
        sql="SELECT id, title FROM posts ORDER BY views DESC, id LIMIT 10",
        mongodb=Find("posts", {}, {"title": 1}, sort={"views": -1, "_id": 1}, limit=10),
        is_ordered=True,
    ),
    Query(
        "blog/counts-by-status",
        naive=POSTS.group("status").count().ungroup(),
        tuned=(
            r.expr(["archived", "draft", "published"]).map(
                lambda status: {"id": status, "value": POSTS.get_all(status, index="status").count()}
            )
        ),
        sql="SELECT status AS id, count(*) AS value FROM posts GROUP BY 1",
        mongodb=Aggregate("posts", {"$sort": {"status": 1}}, {"$group": {"_id": "$status", "value": {"$sum": 1}}}),
    ),
    Query(
        "blog/tag-cloud",
        naive=(
            POSTS.concat_map(r.row["tags"])
            .group(lambda tag: tag)
            .count()
            .ungroup()
            .order_by(r.desc("reduction"), "group")
            .limit(20)
        ),
        tuned=(
            POSTS.distinct(index="tags")
            .map(lambda tag: {"id": tag, "value": POSTS.get_all(tag, index="tags").count()})
            .order_by(r.desc("value"), "id")
            .limit(20)
        ),
        sql="SELECT tag AS id, count(*) AS value FROM posts, unnest(tags) tag GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20",
        mongodb=Aggregate(
            "posts",
            {"$unwind": "$tags"},
            {"$group": {"_id": "$tags", "value": {"$sum": 1}}},
            {"$sort": {"value": -1, "_id": 1}},
            {"$limit": 20},
        ),
        is_ordered=True,
    ),
    Query(
        "blog/comment-counts",
        naive=(
            PUBLISHED.merge(lambda post: {"comments": COMMENTS.filter({"post": post["id"]}).count()})
            .order_by(r.desc("created"))
            .limit(10)
            .pluck("title", "comments")
        ),
        tuned=(
            newest(POSTS, "status", "published")
            .limit(10)
            .map(lambda post: {"title": post["title"], "comments": COMMENTS.get_all(post["id"], index="post").count()})
        ),
        sql=(
            "SELECT title, (SELECT count(*) FROM comments WHERE post = p.id) AS comments FROM posts p "
            "WHERE status = 'published' ORDER BY created DESC LIMIT 10"
        ),
        mongodb=Aggregate(
            "posts",
            {"$match": {"status": "published"}},
            {"$sort": {"created": -1}},
            {"$limit": 10},
            lookup("comments", "_id", "post"),
            {"$project": {"_id": 0, "title": 1, "comments": {"$size": "$found"}}},
        ),
        is_ordered=True,
    ),
    Query(
        "blog/without-comments",
        naive=POSTS.filter(lambda post: (post["author"] == 3) & COMMENTS.filter({"post": post["id"]}).is_empty())["id"],
        tuned=POSTS.get_all(3, index="author")["id"].filter(lambda key: COMMENTS.get_all(key, index="post").is_empty()),
        sql="SELECT id FROM posts p WHERE author = 3 AND NOT EXISTS (SELECT FROM comments WHERE post = p.id)",
        mongodb=Aggregate(
            "posts",
            {"$match": {"author": 3}},
            lookup("comments", "_id", "post"),
            {"$match": {"found": []}},
            {"$project": {"_id": 1}},
        ),
    ),
    Query(
        "blog/posts-and-their-comments",
        naive=(
            POSTS.filter({"author": 3})
            .outer_join(COMMENTS, lambda post, comment: comment["post"] == post["id"])
            .map(lambda pair: {"id": pair["left"]["id"], "body": pair["right"]["body"].default(None)})
        ),
        tuned=(
            POSTS.get_all(3, index="author").concat_map(
                lambda post: (
                    COMMENTS.get_all(post["id"], index="post")["body"]
                    .coerce_to("array")
                    .do(lambda bodies: r.branch(bodies.is_empty(), [None], bodies))
                    .map(lambda body: {"id": post["id"], "body": body})
                )
            )
        ),
        sql="SELECT p.id, c.body FROM posts p LEFT JOIN comments c ON c.post = p.id WHERE p.author = 3",
        mongodb=Aggregate(
            "posts",
            {"$match": {"author": 3}},
            lookup("comments", "_id", "post"),
            {"$unwind": {"path": "$found", "preserveNullAndEmptyArrays": True}},
            {"$project": {"body": {"$ifNull": ["$found.body", None]}}},
        ),
    ),
    Query(
        "blog/recent-comments",
        naive=COMMENTS.order_by(r.desc("created")).eq_join("author", USERS, ordered=True).map(with_name).limit(10),
        tuned=(
            COMMENTS.order_by(index=r.desc("created")).limit(10).eq_join("author", USERS, ordered=True).map(with_name)
        ),
        sql="SELECT c.*, u.name FROM comments c JOIN users u ON u.id = c.author ORDER BY c.created DESC LIMIT 10",
        mongodb=Aggregate("comments", {"$sort": {"created": -1}}, {"$limit": 10}, *lookup_name("users", "author")),
        is_ordered=True,
    ),
    Query(
        "blog/best-of-each-author",
        naive=POSTS.group("author").order_by(r.desc("views"), "id").limit(2)["id"].ungroup(),
        tuned=(
            POSTS.distinct(index="author").map(
                lambda author: {
                    "id": author,
                    "value": POSTS.get_all(author, index="author").order_by(r.desc("views"), "id").limit(2)["id"],
                }
            )
        ),
        sql="SELECT author AS id, (array_agg(id ORDER BY views DESC, id))[:2] AS value FROM posts GROUP BY 1",
        mongodb=Aggregate(
            "posts",
            {
                "$group": {
                    "_id": "$author",
                    "value": {"$topN": {"n": 2, "sortBy": {"views": -1, "_id": 1}, "output": "$_id"}},
                }
            },
        ),
    ),
    Query(
        "blog/search-in-titles",
        naive=POSTS.filter(r.row["title"].downcase().match("word12")).count(),
        tuned=POSTS.filter(r.row["title"].match("(?i)word12")).count(),
        sql="SELECT count(*) FROM posts WHERE title ILIKE '%word12%'",
        mongodb=Aggregate("posts", {"$match": {"title": {"$regex": "word12", "$options": "i"}}}, {"$count": "value"}),
    ),
]
