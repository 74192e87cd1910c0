"""The queries of the three applications."""

from peers.everyday.queries import blog, chat, shop

QUERIES = [*shop.QUERIES, *chat.QUERIES, *blog.QUERIES]
