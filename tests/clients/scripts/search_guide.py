"""Runs the queries of the search guide in Python's syntax, and prints their results as lines of JSON. Then checks
what the guide describes without a command. Argument: the page's Python example of a text index."""
import json
import os
import struct
import sys

from rethinkdb import r

conn = r.connect("127.0.0.1", int(os.environ["PHOTONDB_PORT"]))
films, colors = r.table("films"), r.table("colors")


def rows(query):
    result = query.run(conn)
    return [result] if isinstance(result, (int, float)) else list(result)


def show(query):
    for row in rows(query):
        print(json.dumps(row))


def expect(query, expected):
    found = rows(query)
    assert found == expected, f"{query} returned {found}"


def text_examples():
    r.table_create("films").run(conn)
    show(films.insert([
        {"id": 1, "title": "Alien", "plot": "A crew in space meets a deadly creature.", "year": 1979},
        {"id": 2, "title": "Aliens", "plot": "Marines fight many deadly creatures in space.", "year": 1986},
        {"id": 3, "title": "Amélie", "plot": "A waitress in Paris helps others to be happy.", "year": 2001},
        {"id": 4, "title": "Paris, Texas", "plot": "A man returns from the desert.", "year": 1984},
    ])["inserted"])
    creation, status, found = (eval(line) for line in sys.argv[1].splitlines())
    print(creation["created"])
    print(json.dumps(status[0]["ready"]))
    assert found[0]["highlights"] == ["<mark>Paris</mark>, Texas", None], found
    show(films.get_all("deadly creature -marines", index="words")["title"])
    show(films.get_all('"in space"', index="words").count())
    show(films.get_all("par* amelie", index="words")["title"])
    decades = films.get_all("a", index="words").group(lambda film: (film["year"] / 10).floor() * 10).count()
    facets = decades.ungroup().map(lambda decade: [decade["group"], decade["reduction"]])
    expect(facets, [[1970, 1], [1980, 1], [2000, 1]])
    show(films.get_nearest("paris waitress", index="words", max_results=10)["doc"]["title"])
    query = {"text": "creatures in space", "highlight": True, "where": lambda film: film["year"] < 1980}
    show(films.get_nearest(query, index="words")["highlights"])


def option_examples():
    show(films.get_nearest({"text": "waitrses", "typos": True}, index="words")["doc"]["title"])
    show(films.get_nearest({"text": "deadly mari", "prefix": True}, index="words")["doc"]["title"])
    synonyms = [["monster", "creature"], ["city of light", "paris"]]
    options = {"language": "english", "weights": [1, 5], "synonyms": synonyms}
    show(films.index_create("tuned", lambda film: {"text": [film["title"], film["plot"]], **options})["created"])
    show(films.index_wait("tuned")["ready"])
    show(films.get_all("monsters", index="tuned").count())
    show(films.get_nearest("city of light", index="tuned")["doc"]["title"])
    show(films.get_nearest({"text": "paris", "weights": [5, 1]}, index="tuned")["doc"]["title"])
    query = {"text": "waitress", "highlight": {"length": 3, "tags": ["**", "**"], "escape": False}}
    expect(films.get_nearest(query, index="words")["highlights"], [[None, "…**waitress** in Paris…"]])


def vector_examples():
    r.table_create("colors").run(conn)
    show(colors.insert([
        {"id": "navy", "rgb": [0, 0, 128]}, {"id": "blue", "rgb": [0, 0, 255]}, {"id": "gold", "rgb": [255, 215, 0]},
        {"id": "orange", "rgb": [255, 165, 0]}, {"id": "red", "rgb": [255, 0, 0]},
    ])["inserted"])
    show(colors.index_create("look", lambda row: {"vector": row["rgb"], "dimensions": 3, "metric": "l2"})["created"])
    show(colors.index_wait("look")["ready"])
    show(colors.get_nearest([255, 200, 0], index="look", max_results=2))
    expect(r.distance([255, 200, 0], [255, 215, 0], unit="l2"), [15])
    query = {"vector": [255, 200, 0], "where": lambda color: color["id"] != "gold", "effort": 200}
    expect(colors.get_nearest(query, index="look", max_results=2)["doc"]["id"], ["orange", "red"])
    expect(colors.get_nearest([255, 200, 0], index="look", max_dist=50)["doc"]["id"], ["gold", "orange"])
    query = {"vector": [255, 200, 0], "group": lambda color: color["rgb"][0]}
    expect(colors.get_nearest(query, index="look")["doc"]["id"], ["gold", "navy"])
    show(colors.index_create("names", lambda color: {"text": color["id"]})["created"])
    show(colors.index_wait("names")["ready"])
    query = {"text": "blue", "vector": [0, 0, 130]}
    show(colors.get_nearest(query, index=["names", "look"], max_results=2)["doc"]["id"])


def changes():
    desert = films.get_all("desert", index="words")
    feed = desert.changes().run(conn)
    for write, years in [
        (films.insert({"id": 5, "title": "Dune", "plot": "A desert planet.", "year": 1984}), [None, 1984]),
        (desert.filter({"title": "Dune"}).update({"year": 2021}), [1984, 2021]),
        (films.get(5).update({"plot": "A dry planet."}), [2021, None]),
        (desert.delete(), [1984, None]),
    ]:
        write.run(conn)
        change = feed.next()
        assert [film and film["year"] for film in (change["old_val"], change["new_val"])] == years, change
    feed.close()


def vectors():
    def nearest(query):
        return colors.get_nearest(query, index="look", max_results=1)

    colors.insert([{"id": "lime", "rgb": struct.pack("<3f", 0, 255, 0)}, {"id": "short", "rgb": [0, 250]}]).run(conn)
    expect(nearest([0, 250, 0])["doc"]["id"], ["lime"])
    expect(nearest(struct.pack("<3f", 0, 250, 0))["dist"], [5])
    expect(nearest({"vector": struct.pack("<3f", 0, 250, 0)})["dist"], [5])
    expect(nearest({"vector": [0, 250, 0], "where": {"id": "red"}})["doc"]["id"], ["red"])
    expect(colors.get_all("lime", "short")["id"], ["lime"])
    expect(r.distance([1, 0], [0, 2], unit="cosine"), [1])
    expect(r.distance([1, 2], [3, 4], unit="dot"), [-11])


text_examples()
option_examples()
vector_examples()
changes()
vectors()
