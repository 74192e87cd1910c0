//! The access methods of indexes, and their operator classes.

use photondb_sql_plan::{Index, IndexKind};

/// The OID and the name of an access method.
type Method = (u32, &'static str);

const BTREE: Method = (403, "btree");
const GIST: Method = (783, "gist");
const GIN: Method = (2742, "gin");
const HNSW: Method = (16_002, "hnsw");
const IVFFLAT: Method = (16_100, "ivfflat");

pub(crate) const INDEX_METHODS: [Method; 8] =
    [BTREE, (405, "hash"), GIST, GIN, (3580, "brin"), (4000, "spgist"), HNSW, IVFFLAT];

/// The OIDs, methods and names of the classes that are not the default. That of a method has the method's OID.
pub(crate) const OPERATOR_CLASSES: [(u32, Method, &str); 12] = [
    (4217, BTREE, "text_pattern_ops"),
    (4218, BTREE, "varchar_pattern_ops"),
    (4219, BTREE, "bpchar_pattern_ops"),
    (16_101, GIN, "jsonb_path_ops"),
    (16_102, GIN, "gin_trgm_ops"),
    (16_103, GIST, "gist_trgm_ops"),
    (16_104, HNSW, "vector_cosine_ops"),
    (16_105, HNSW, "vector_l2_ops"),
    (16_106, HNSW, "vector_ip_ops"),
    (16_107, IVFFLAT, "vector_cosine_ops"),
    (16_108, IVFFLAT, "vector_l2_ops"),
    (16_109, IVFFLAT, "vector_ip_ops"),
];

pub(crate) fn index_method(index: &Index) -> Method {
    let named = INDEX_METHODS.into_iter().find(|(_, name)| index.access_method.as_deref() == Some(name));
    named.unwrap_or(match index.kind {
        IndexKind::Ordered | IndexKind::Opaque => BTREE,
        IndexKind::Text => GIN,
        IndexKind::Vector(_) => HNSW,
    })
}

/// The OID of a class of an index's method, or else that of its default.
pub(crate) fn class_oid(index: &Index, name: &str) -> u32 {
    let method = index_method(index);
    let class = OPERATOR_CLASSES
        .into_iter()
        .find(|(_, own, known)| *own == method && known.eq_ignore_ascii_case(name));
    class.map_or(method.0, |(oid, ..)| oid)
}
