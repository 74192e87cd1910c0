"""Compares `match` with RE2 itself: which patterns are refused, and the positions of each match and its groups.
Argument: the number of patterns. PROPTEST_RNG_SEED is the seed."""
import os
import random
import re
import sys

import re2
from rethinkdb import r
from rethinkdb.errors import ReqlQueryLogicError

SEED = int(os.environ.get("PROPTEST_RNG_SEED", "1"))
TEXTS_PER_PATTERN = 12
DIFFERENCES_MAX = 20

# K and S have further cases outside of ASCII. U+0378 is not assigned.
CHARACTERS = "aaabbbcABkKsS019_-. :[]^+&~\n\t\v\u00e9\u00c9\u00df\u017f\u212a\u03b3\u03a3\u03c2\u0301\u0378\u200b\u4e2d\U0001f600"
SETS = [r"\d", r"\D", r"\s", r"\S", r"\w", r"\W", r"\pL", r"\PL", r"\p{Lu}", r"\P{Ll}", r"\p{^Greek}", r"\p{Han}", r"\pN", r"\pM", r"\pC", r"\PC", r"\p{Cs}", r"\P{Cs}", r"\p{Any}", r"\p{Sc}", r"\pZ"]
ESCAPES = [r"\.", r"\-", r"\]", r"\[", r"\\", r"\^", r"\_", r"\n", r"\t", r"\v", r"\a", r"\x41", r"\x{e9}", r"\x{D800}", r"\x{DFFF}", r"\x{10FFFF}", r"\101", r"\0", r"\07"]
NAMED = ["[:alpha:]", "[:^alpha:]", "[:upper:]", "[:space:]", "[:word:]", "[:punct:]", "[:^digit:]", "[:", ":]"]
ASSERTIONS = [r".", r".", r"^", r"$", r"\A", r"\z", r"\b", r"\B", r"\C"]
REPETITIONS = ["*", "+", "?", "*", "+", "?", "*?", "+?", "??", "{2}", "{0}", "{1,}", "{0,2}", "{1,2}?", "{,2}", "{01}", "{2"]
FLAGS = ["i", "i", "m", "s", "U", "-i", "ii", "i-s", "im-sU", "i-i"] + [""]
# What mutations insert. Most of it makes a pattern invalid.
NOISE = list("()[]{}*+?|\\-^:") + [r"(?", r"(?P<", r"(?=", r"(?-", r"\Q", r"\E", r"\8", r"\1", r"\x", r"\x{", r"\x{110000}", r"\p", r"\p{", r"\p{Foo}", r"\Z", r"\e", r"[:foo:]", r"{1001}", r"{2,1}", r"{600}"]

dice = random.Random(SEED)


def repeated(make, most):
    return "".join(make() for _ in range(dice.randint(1, most)))


def character():
    return dice.choice(CHARACTERS)


def class_item():
    ends = sorted(character() for _ in range(2))
    return dice.choice([character(), character(), "-", "-".join(ends), "a-z", "0-9", r"\x{D7FF}-\x{D800}",
                        dice.choice(SETS), dice.choice(ESCAPES), dice.choice(NAMED)])


def item(depth):
    kind = dice.randrange(12 if depth else 9)
    if kind < 3:
        literal = character()
        return "\\" + literal if literal in "[+" else literal
    if kind < 5:
        return "[" + dice.choice(["", "", "^"]) + repeated(class_item, 4) + "]"
    if kind < 8:
        return dice.choice(dice.choice([SETS, ESCAPES, ASSERTIONS, ASSERTIONS]))
    if kind == 8:
        return dice.choice([f"(?{dice.choice(FLAGS)})", rf"\Q{repeated(character, 3)[1:]}\E"])
    head = dice.choice(["", "", "", "?:", f"?{dice.choice(FLAGS)}:", f"?P<n{dice.randrange(10**6)}>", "?<n>"])
    return f"({head}{expression(depth - 1)})"


def may_be_empty(source):
    without_assertions = re.sub(r"\\[AzbB]|(?<![\[{:])\^|\$", "()", source)
    return of_re2(f"^(?:{without_assertions})$", [""]) != [None]


def expression(depth):
    def part():
        text, repetition = item(depth), dice.choice(REPETITIONS) if dice.random() < 0.35 else ""
        # What such a loop matches depends on the version of RE2, and on the rest of the pattern.
        is_empty_loop = text.endswith(")") and repetition.startswith(("*", "+", "{1,}")) and may_be_empty(text)
        return text + ("?" if is_empty_loop else repetition)

    return "|".join(repeated(part, 3) if dice.random() < 0.95 else "" for _ in range(dice.choice([1, 1, 1, 2, 3])))


def pattern():
    text = dice.choice(["", "", "", "(?i)"]) + expression(2)
    if dice.random() < 0.15:
        place = dice.randint(0, len(text))
        text = text[:place] + dice.choice(NOISE) + text[place + dice.randrange(2):]
    return text


def of_re2(source, texts):
    options = re2.Options()
    options.log_errors = False
    try:
        compiled = re2.compile(source.encode(), options)
    except re2.error:
        return "refused"
    matches = [compiled.search(text.encode()) for text in texts]
    return [found and [list(found.span(group)) for group in range(compiled.groups + 1)] for found in matches]


def of_photondb(connection, source, texts):
    def span(part):
        return [part["start"], part["end"]] if part else [-1, -1]

    try:
        matches = r.expr(texts).map(lambda text: text.match(source)).run(connection)
        # A filter only asks whether there is a match, which takes another path.
        kept = r.expr(texts).filter(lambda text: text.match(source)).run(connection)
    except ReqlQueryLogicError:
        return "refused"
    if kept != [text for text, found in zip(texts, matches) if found]:
        return f"filter keeps {kept!a}"
    return [found and [span(part) for part in [found, *found["groups"]]] for found in matches]


def main(count):
    connection = r.connect("127.0.0.1", int(os.environ["PHOTONDB_PORT"]))
    differences = refused = matched = 0
    for _ in range(count):
        source = pattern()
        alphabet = CHARACTERS + source * 3
        texts = ["".join(dice.choices(alphabet, k=dice.randrange(8))) for _ in range(TEXTS_PER_PATTERN)]
        expected, found = of_re2(source, texts), of_photondb(connection, source, texts)
        refused += expected == "refused"
        matched += expected != "refused" and any(expected)
        if found == expected:
            continue

        if isinstance(found, list) and isinstance(expected, list):
            texts, expected, found = next(case for case in zip(texts, expected, found) if case[1] != case[2])
        print(f"{source!a} in {texts!a}: RE2 has {expected}, PhotonDB {found}")
        differences += 1
        if differences == DIFFERENCES_MAX:
            break

    if differences:
        sys.exit(f"{differences} differences with the seed {SEED}")
    assert refused > count / 50 and matched > count / 3, (refused, matched)
    print(f"{count} patterns are equal")


main(int(sys.argv[1]))
