"""Installs the example plugins, and calls them in queries, indexes, hooks and changefeeds."""
import json
from pathlib import Path

from harness import check, check_error, connect, finish, index, load, r

EXAMPLES = Path(__file__).resolve().parents[3] / "examples/plugins"

conn = connect()
plugins = r.db("rethinkdb").table("plugins")
for name in ("cjk", "slug", "units"):
    manifest = json.loads((EXAMPLES / name / "plugin.json").read_bytes())
    code = (EXAMPLES / name / manifest["code"]).read_bytes()
    manifest["code"] = code.decode() if name == "units" else code
    check(f"{name} is installed", plugins.insert(manifest).run(conn)["inserted"], 1)

slug = r.js("plugin:slug.make")
meters = r.js("plugin:units.meters")
check("do", r.expr("Crème Brûlée").do(slug).run(conn), "creme-brulee")
check("order_by", r.expr(["1 m", "3 ft", "2 yd"]).order_by(meters).run(conn), ["3 ft", "1 m", "2 yd"])
check_error("an error", r.do("?", slug), conn, r.ReqlUserError, "no Latin letters")

r.table_create("sights").run(conn)
sights = r.table("sights")
index(sights, "slug", conn, lambda row: row["name"].do(slug))
index(sights, "place", conn, lambda row: r.point(row["id"], row["height"].do(meters) / 10), geo=True)
options = {"analyzer": "plugin:cjk.words", "synonyms": [["首都", "東京"]]}
index(sights, "words", conn, lambda row: {"text": row["text"], **options})
sights.set_write_hook(lambda _context, _old, new: new & new.merge({"meters": new["height"].do(meters)})).run(conn)
slugs = sights.changes()["new_val"]["name"].map(slug).run(conn)
found = sights.get_all("京都", index="words").changes()["new_val"]["id"].run(conn)
load(sights, [{"id": 1, "name": "Tōkyō Tower", "height": "333 m", "text": "東京タワーは赤い"}], conn)
load(sights, [{"id": 2, "name": "Tō-ji", "height": "180 ft", "text": "京都の五重塔"}], conn)

check("the hook", sights.order_by("id")["meters"].run(conn), [333, 54.864])
check("the index", sights.get_all("to-ji", index="slug")["id"].run(conn), [2])
check("geometry", sights.get_intersecting(r.circle([1, 33.3], 1000), index="place")["id"].run(conn), [1])
check("a feed", [slugs.next(wait=60), slugs.next(wait=60)], ["tokyo-tower", "to-ji"])
check("a feed of a search", found.next(wait=60), 2)
for text, ids in {"タワー": [1], "五重塔": [2], "東京都": [], "首都": [1], "京*": [1, 2], "京* -京都": [1]}.items():
    check(f"a search for {text}", sights.get_all(text, index="words")["id"].run(conn), ids)
best = sights.get_nearest({"text": "高いタワー", "highlight": True}, index="words")
check("excerpts", best["highlights"].run(conn), [["東京<mark>タワー</mark>は赤い"]])
check("an atomic update", sights.update(lambda row: {"slug": row["name"].do(slug)}).run(conn)["replaced"], 2)
check("the hook refuses", sights.insert({"height": "tall"}).run(conn)["errors"], 1)
finish()
