"""All features, in the order of the table's rows."""

from peers.interfaces.features.feature import Feature
from peers.interfaces.features.queries import Count, Delete, IndexCount, Series, TextSearch, Update, VectorSearch
from peers.interfaces.features.routes import FirstLoad, Login, StoredFunction

FEATURES: dict[str, type[Feature]] = {
    kind.name: kind
    for kind in (TextSearch, VectorSearch, Series, Count, IndexCount, Update, Delete, StoredFunction, Login, FirstLoad)
}
