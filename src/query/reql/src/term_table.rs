//! The table of terms. Each line is a term: variant, number, protocol name, method name, number of
//! arguments, optional arguments, determinism, effect, grouping if it is not `EachGroup`,
//! signature, documentation.

use crate::term::{Arity, Determinism, Effect, Family, Grouping, TermInfo, grouping, terms};

terms! {
    Value {
        Datum = 1, "DATUM", "datum", exactly(1), [], ALWAYS, Read, "r.expr(value) -> value", "A literal value.";
        MakeArray = 2, "MAKE_ARRAY", "array", at_least(0), [], ALWAYS, Read, "[value, ...] -> array", "Builds an array.";
        MakeObj = 3, "MAKE_OBJ", "object", exactly(0), [], ALWAYS, Read, "{name: value, ...} -> object", "Builds an object.";
        Binary = 155, "BINARY", "binary", exactly(1), [], ALWAYS, Read, "r.binary(string) -> binary", "Converts a string to binary data.";
        Minval = 180, "MINVAL", "minval", exactly(0), [], ALWAYS, Read, "r.minval -> minval", "The value below every other value.";
        Maxval = 181, "MAXVAL", "maxval", exactly(0), [], ALWAYS, Read, "r.maxval -> maxval", "The value above every other value.";
    }
    Function {
        Var = 10, "VAR", "var", exactly(1), [], ALWAYS, Read, "name -> value", "A parameter of the enclosing function.";
        ImplicitVar = 13, "IMPLICIT_VAR", "row", exactly(0), [], ALWAYS, Read, "r.row -> value", "The parameter of the enclosing function, without a name.";
        Func = 69, "FUNC", "function", exactly(2), [], ALWAYS, Read, "name => expression -> function", "A function with named parameters.";
        Funcall = 64, "FUNCALL", "do", at_least(1), ["_SHORTCUT_", "_EVAL_FLAGS_"], ALWAYS, Read, "value.do(value, ..., function) -> value", "Calls a function with the given arguments.";
        Javascript = 11, "JAVASCRIPT", "js", exactly(1), ["timeout"], NEVER, Read, "r.js(string) -> value", "Evaluates JavaScript to a value or a function.";
        Call = 1007, "CALL", "call", between(1, 2), [], NEVER, Write, "r.call(name, arguments?) -> value", "Calls a stored function, which may write.";
        Ask = 1008, "ASK", "ask", between(1, 2), [], NEVER, Read, "r.ask(name, arguments?) -> value", "Calls a stored function that only reads.";
        Args = 154, "ARGS", "args", exactly(1), [], ALWAYS, Read, "r.args(array) -> arguments", "Spreads an array into the arguments of the enclosing term.";
    }
    Control {
        Branch = 65, "BRANCH", "branch", at_least(3), [], ALWAYS, Read, "r.branch(test, value, ..., value) -> value", "The value after the first true condition, otherwise the last value.";
        Or = 66, "OR", "or", at_least(0), [], ALWAYS, Read, "value.or(value, ...) -> value", "The first argument that counts as true, otherwise the last one.";
        And = 67, "AND", "and", at_least(0), [], ALWAYS, Read, "value.and(value, ...) -> value", "The first argument that counts as false, otherwise the last one.";
        Not = 23, "NOT", "not", exactly(1), [], ALWAYS, Read, "value.not() -> bool", "Logical negation.";
        Default = 92, "DEFAULT", "default", exactly(2), [], ALWAYS, Read, Whole, "value.default(value) -> value", "A replacement for a missing value or a null.";
        Error = 12, "ERROR", "error", between(0, 1), [], ALWAYS, Read, "r.error(message?) -> error", "Fails with a message. Without one, repeats the error that `default` has caught.";
        ForEach = 68, "FOR_EACH", "forEach", exactly(2), [], NEVER, Read, "sequence.forEach(function) -> object", "Runs a write for each element of a sequence.";
        TypeOf = 52, "TYPE_OF", "typeOf", exactly(1), [], ALWAYS, Read, Whole, "value.typeOf() -> string", "The name of the type of a value.";
        CoerceTo = 51, "COERCE_TO", "coerceTo", exactly(2), [], ALWAYS, Read, "value.coerceTo(typeName) -> value", "Converts a value to another type.";
        Info = 79, "INFO", "info", exactly(1), [], ALWAYS, Describe, Whole, "value.info() -> object", "Describes a value: its type, its table, its indexes.";
    }
    Comparison {
        Eq = 17, "EQ", "eq", at_least(2), [], ALWAYS, Read, "value.eq(value, ...) -> bool", "True if all arguments are equal.";
        Ne = 18, "NE", "ne", at_least(2), [], ALWAYS, Read, "value.ne(value, ...) -> bool", "True if not all arguments are equal.";
        Lt = 19, "LT", "lt", at_least(2), [], ALWAYS, Read, "value.lt(value, ...) -> bool", "True if each argument is less than the next one.";
        Le = 20, "LE", "le", at_least(2), [], ALWAYS, Read, "value.le(value, ...) -> bool", "True if each argument is less than or equal to the next one.";
        Gt = 21, "GT", "gt", at_least(2), [], ALWAYS, Read, "value.gt(value, ...) -> bool", "True if each argument is greater than the next one.";
        Ge = 22, "GE", "ge", at_least(2), [], ALWAYS, Read, "value.ge(value, ...) -> bool", "True if each argument is greater than or equal to the next one.";
    }
    Arithmetic {
        Add = 24, "ADD", "add", at_least(1), [], ALWAYS, Read, "value.add(value, ...) -> value", "Sum of numbers; concatenation of strings or arrays; time plus seconds.";
        Sub = 25, "SUB", "sub", at_least(1), [], ALWAYS, Read, "value.sub(value, ...) -> value", "Difference of numbers or times.";
        Mul = 26, "MUL", "mul", at_least(1), [], ALWAYS, Read, "value.mul(value, ...) -> value", "Product of numbers; repetition of an array.";
        Div = 27, "DIV", "div", at_least(1), [], ALWAYS, Read, "number.div(number, ...) -> number", "Quotient of numbers.";
        Mod = 28, "MOD", "mod", exactly(2), [], ALWAYS, Read, "number.mod(number) -> number", "Remainder of a division of integers.";
        Floor = 183, "FLOOR", "floor", exactly(1), [], ALWAYS, Read, "number.floor() -> number", "The largest integer that is not above a number.";
        Ceil = 184, "CEIL", "ceil", exactly(1), [], ALWAYS, Read, "number.ceil() -> number", "The smallest integer that is not below a number.";
        Round = 185, "ROUND", "round", exactly(1), [], ALWAYS, Read, "number.round() -> number", "The integer nearest to a number.";
        BitAnd = 191, "BIT_AND", "bitAnd", at_least(1), [], ALWAYS, Read, "number.bitAnd(number, ...) -> number", "Bitwise and of integers.";
        BitOr = 192, "BIT_OR", "bitOr", at_least(1), [], ALWAYS, Read, "number.bitOr(number, ...) -> number", "Bitwise or of integers.";
        BitXor = 193, "BIT_XOR", "bitXor", at_least(1), [], ALWAYS, Read, "number.bitXor(number, ...) -> number", "Bitwise exclusive or of integers.";
        BitNot = 194, "BIT_NOT", "bitNot", exactly(1), [], ALWAYS, Read, "number.bitNot() -> number", "Bitwise complement of an integer.";
        BitSal = 195, "BIT_SAL", "bitSal", exactly(2), [], ALWAYS, Read, "number.bitSal(number) -> number", "Shifts an integer to the left.";
        BitSar = 196, "BIT_SAR", "bitSar", exactly(2), [], ALWAYS, Read, "number.bitSar(number) -> number", "Shifts an integer to the right, keeping its sign.";
        Random = 151, "RANDOM", "random", between(0, 2), ["float"], NEVER, Read, "r.random(number?, number?) -> number", "A random number, optionally within bounds.";
    }
    Database {
        Db = 14, "DB", "db", exactly(1), [], NEVER, Read, "r.db(name) -> database", "A database by name.";
        DbCreate = 57, "DB_CREATE", "dbCreate", exactly(1), [], NEVER, Write, "r.dbCreate(name) -> object", "Creates a database.";
        DbDrop = 58, "DB_DROP", "dbDrop", exactly(1), [], NEVER, Write, "r.dbDrop(name) -> object", "Drops a database and its tables.";
        DbList = 59, "DB_LIST", "dbList", exactly(0), [], NEVER, Describe, "r.dbList() -> array", "The names of all databases.";
        TableCreate = 60, "TABLE_CREATE", "tableCreate", between(1, 2), ["primary_key", "shards", "replicas", "nonvoting_replica_tags", "primary_replica_tag", "partition", "durability", "ttl", "long_keys", "data", "columns", "key_columns", "checks", "unique_keys", "foreign_keys", "table_type", "sql"], NEVER, Write, "database.tableCreate(name) -> object", "Creates a table.";
        TableDrop = 61, "TABLE_DROP", "tableDrop", between(1, 2), [], NEVER, Write, "database.tableDrop(name) -> object", "Drops a table and its documents.";
        TableList = 62, "TABLE_LIST", "tableList", between(0, 1), [], NEVER, Describe, "database.tableList() -> array", "The names of the tables of a database.";
        Config = 174, "CONFIG", "config", exactly(1), [], NEVER, Describe, "table.config() -> object", "The configuration document of a table or database.";
        Status = 175, "STATUS", "status", exactly(1), [], NEVER, Describe, "table.status() -> object", "The status document of a table.";
        Wait = 177, "WAIT", "wait", between(0, 1), ["timeout", "wait_for"], NEVER, Wait, "table.wait() -> object", "Waits until tables are ready.";
        Reconfigure = 176, "RECONFIGURE", "reconfigure", between(0, 1), ["dry_run", "emergency_repair", "nonvoting_replica_tags", "partition", "primary_replica_tag", "replicas", "shards"], NEVER, Write, "table.reconfigure() -> object", "Changes the settings for shards and replicas of tables.";
        Rebalance = 179, "REBALANCE", "rebalance", between(0, 1), [], NEVER, Write, "table.rebalance() -> object", "In a cluster, spreads the documents of tables evenly over their shards, or their partitions over the servers.";
        Sync = 138, "SYNC", "sync", exactly(1), [], NEVER, Wait, "table.sync() -> object", "Makes the soft writes of a table durable.";
        Grant = 188, "GRANT", "grant", between(2, 3), [], NEVER, Write, "table.grant(user, permissions) -> object", "Grants or revokes permissions of a user.";
        SetWriteHook = 189, "SET_WRITE_HOOK", "setWriteHook", exactly(2), [], NEVER, Write, "table.setWriteHook(function) -> object", "Sets or clears the write hook of a table.";
        GetWriteHook = 190, "GET_WRITE_HOOK", "getWriteHook", exactly(1), [], NEVER, Describe, "table.getWriteHook() -> object", "The write hook of a table.";
    }
    Index {
        IndexCreate = 75, "INDEX_CREATE", "indexCreate", between(2, 3), ["multi", "geo", "unique"], NEVER, Write, "table.indexCreate(name, function?) -> object", "Creates a secondary index.";
        IndexDrop = 76, "INDEX_DROP", "indexDrop", exactly(2), [], NEVER, Write, "table.indexDrop(name) -> object", "Drops a secondary index.";
        IndexList = 77, "INDEX_LIST", "indexList", exactly(1), [], NEVER, Describe, "table.indexList() -> array", "The names of the indexes of a table.";
        IndexStatus = 139, "INDEX_STATUS", "indexStatus", at_least(1), [], NEVER, Describe, "table.indexStatus(name, ...) -> array", "The status of indexes.";
        IndexWait = 140, "INDEX_WAIT", "indexWait", at_least(1), [], NEVER, Wait, "table.indexWait(name, ...) -> array", "Waits until indexes are ready.";
        IndexRename = 156, "INDEX_RENAME", "indexRename", exactly(3), ["overwrite"], NEVER, Write, "table.indexRename(name, name) -> object", "Renames an index.";
    }
    Selection {
        Table = 15, "TABLE", "table", between(1, 2), ["use_outdated", "read_mode", "identifier_format", "accept_incomplete"], NEVER, Read, "database.table(name) -> table", "A table by name.";
        Get = 16, "GET", "get", exactly(2), [], ALWAYS, Read, "table.get(key) -> document", "The document with a primary key.";
        GetAll = 78, "GET_ALL", "getAll", at_least(1), ["index"], ALWAYS, Read, "table.getAll(key, ...) -> selection", "The documents with any of the given keys.";
        BetweenDeprecated = 36, "BETWEEN_DEPRECATED", "betweenDeprecated", exactly(3), ["index", "left_bound", "right_bound"], ALWAYS, Read, "table.betweenDeprecated(lower, upper) -> selection", "Documents between two keys, where null means unbounded.";
        Between = 182, "BETWEEN", "between", exactly(3), ["index", "left_bound", "right_bound"], ALWAYS, Read, "table.between(lower, upper) -> selection", "The documents between two keys.";
        Filter = 39, "FILTER", "filter", exactly(2), ["default"], ALWAYS, Read, EachRow, "sequence.filter(predicate) -> sequence", "The elements that satisfy a predicate.";
    }
    Write {
        Insert = 56, "INSERT", "insert", exactly(2), ["conflict", "durability", "return_vals", "return_changes", "ignore_write_hook"], NEVER, Write, "table.insert(document) -> object", "Inserts documents into a table.";
        Update = 53, "UPDATE", "update", exactly(2), ["non_atomic", "durability", "return_vals", "return_changes", "ignore_write_hook"], NEVER, Write, "selection.update(change) -> object", "Merges changes into documents.";
        Replace = 55, "REPLACE", "replace", exactly(2), ["non_atomic", "durability", "return_vals", "return_changes", "ignore_write_hook"], NEVER, Write, "selection.replace(document) -> object", "Replaces documents.";
        Delete = 54, "DELETE", "delete", exactly(1), ["non_atomic", "durability", "return_vals", "return_changes", "ignore_write_hook"], NEVER, Write, "selection.delete() -> object", "Deletes documents.";
    }
    Transformation {
        Map = 38, "MAP", "map", at_least(2), [], ALWAYS, Read, EachRow, "sequence.map(sequence, ..., function) -> sequence", "Applies a function to the elements of one or more sequences.";
        ConcatMap = 40, "CONCAT_MAP", "concatMap", exactly(2), [], ALWAYS, Read, EachRow, "sequence.concatMap(function) -> sequence", "Maps each element to a sequence, and concatenates these.";
        OrderBy = 41, "ORDER_BY", "orderBy", at_least(1), ["index"], ALWAYS, Read, "sequence.orderBy(field, ...) -> sequence", "Sorts by fields, functions or an index.";
        Asc = 73, "ASC", "asc", exactly(1), [], ALWAYS, Read, "r.asc(field) -> ordering", "Ascending order of a field in `orderBy`.";
        Desc = 74, "DESC", "desc", exactly(1), [], ALWAYS, Read, "r.desc(field) -> ordering", "Descending order of a field in `orderBy`.";
        Skip = 70, "SKIP", "skip", exactly(2), [], ALWAYS, Read, "sequence.skip(count) -> sequence", "A sequence without its first elements.";
        Limit = 71, "LIMIT", "limit", exactly(2), [], ALWAYS, Read, "sequence.limit(count) -> sequence", "The first elements of a sequence.";
        Slice = 30, "SLICE", "slice", between(2, 3), ["left_bound", "right_bound"], ALWAYS, Read, "sequence.slice(start, end?) -> sequence", "A part of a sequence, a string or binary data.";
        Nth = 45, "NTH", "nth", exactly(2), [], ALWAYS, Read, EachRow, "sequence.nth(position) -> value", "One element of a sequence by position.";
        OffsetsOf = 87, "OFFSETS_OF", "offsetsOf", exactly(2), [], ALWAYS, Read, "sequence.offsetsOf(predicate) -> array", "Positions of the elements that match.";
        IsEmpty = 86, "IS_EMPTY", "isEmpty", exactly(1), [], ALWAYS, Read, "sequence.isEmpty() -> bool", "True if a sequence has no elements.";
        Union = 44, "UNION", "union", at_least(0), ["interleave"], ALWAYS, Read, "sequence.union(sequence, ...) -> sequence", "The elements of several sequences.";
        Sample = 81, "SAMPLE", "sample", exactly(2), [], NEVER, Read, "sequence.sample(count) -> array", "Randomly chosen elements of a sequence.";
        Fold = 187, "FOLD", "fold", exactly(3), ["emit", "final_emit"], ALWAYS, Read, EachRow, "sequence.fold(base, function) -> value", "Combines all elements in their order, starting with a base value.";
        Range = 173, "RANGE", "range", between(0, 2), [], ALWAYS, Read, "r.range(start?, end?) -> sequence", "A stream of integers.";
        Changes = 152, "CHANGES", "changes", exactly(1), ["squash", "changefeed_queue_size", "include_initial", "include_offsets", "include_states", "include_types"], NEVER, Read, "selection.changes() -> feed", "A changefeed.";
    }
    Aggregation {
        Reduce = 37, "REDUCE", "reduce", exactly(2), ["base"], ALWAYS, Read, EachRow, "sequence.reduce(function) -> value", "Combines all elements pairwise.";
        Count = 43, "COUNT", "count", between(1, 2), [], ALWAYS, Read, EachRow, "sequence.count(predicate?) -> number", "The number of elements, or of those that match.";
        Sum = 145, "SUM", "sum", between(1, 2), ["index"], ALWAYS, Read, EachRow, "sequence.sum(field?) -> number", "The sum of numbers.";
        Avg = 146, "AVG", "avg", between(1, 2), ["index"], ALWAYS, Read, EachRow, "sequence.avg(field?) -> number", "The mean of numbers.";
        Min = 147, "MIN", "min", between(1, 2), ["index"], ALWAYS, Read, EachRow, "sequence.min(field?) -> value", "The smallest element.";
        Max = 148, "MAX", "max", between(1, 2), ["index"], ALWAYS, Read, EachRow, "sequence.max(field?) -> value", "The largest element.";
        Distinct = 42, "DISTINCT", "distinct", exactly(1), ["index"], ALWAYS, Read, "sequence.distinct() -> sequence", "The elements without duplicates.";
        Contains = 93, "CONTAINS", "contains", at_least(1), [], ALWAYS, Read, "sequence.contains(predicate, ...) -> bool", "True if a sequence contains all given values, or elements that satisfy the given predicates.";
        Group = 144, "GROUP", "group", at_least(1), ["index", "multi"], ALWAYS, Read, EachRow, "sequence.group(field, ...) -> groups", "Splits a sequence into groups.";
        Ungroup = 150, "UNGROUP", "ungroup", exactly(1), [], ALWAYS, Read, Whole, "groups.ungroup() -> array", "Converts groups to an array of objects.";
    }
    Series {
        Percentile = 1001, "PERCENTILE", "percentile", between(2, 3), [], ALWAYS, Read, EachRow, "sequence.percentile(percentage, field?) -> number", "The number below which a percentage of all numbers lies.";
        Correlation = 1002, "CORRELATION", "correlation", exactly(3), [], ALWAYS, Read, EachRow, "sequence.correlation(field, field) -> number", "How closely two fields follow a straight line, from -1 to 1.";
        Resample = 1003, "RESAMPLE", "resample", exactly(4), ["fill", "method", "timezone", "unit"], ALWAYS, Read, EachRow, "sequence.resample(time, field, length) -> array", "One value for each step of so many seconds, or days, weeks or months.";
        MovingAverage = 1004, "MOVING_AVERAGE", "movingAverage", exactly(4), ["method"], SINGLE_SERVER, Read, EachRow, "sequence.movingAverage(time, field, seconds) -> array", "For each value, the mean of all values in the given number of seconds up to it.";
        Rate = 1005, "RATE", "rate", exactly(3), [], ALWAYS, Read, EachRow, "sequence.rate(time, field) -> array", "The increase of a counter per second, from each time to the next one.";
        Fft = 1006, "FFT", "fft", exactly(3), [], SINGLE_SERVER, Read, EachRow, "sequence.fft(time, field) -> array", "The waves that a series consists of, by the fast Fourier transform.";
    }
    Join {
        InnerJoin = 48, "INNER_JOIN", "innerJoin", exactly(3), [], ALWAYS, Read, EachRow, "sequence.innerJoin(sequence, predicate) -> sequence", "All pairs that satisfy a predicate.";
        OuterJoin = 49, "OUTER_JOIN", "outerJoin", exactly(3), [], ALWAYS, Read, EachRow, "sequence.outerJoin(sequence, predicate) -> sequence", "All pairs that satisfy a predicate, and the left elements without a match.";
        EqJoin = 50, "EQ_JOIN", "eqJoin", exactly(3), ["index", "ordered", "outer"], ALWAYS, Read, EachRow, "sequence.eqJoin(field, table) -> sequence", "Joins by equality with a key or index of a table.";
        Zip = 72, "ZIP", "zip", exactly(1), [], ALWAYS, Read, "sequence.zip() -> sequence", "Merges the two halves of joined pairs.";
    }
    Document {
        GetField = 31, "GET_FIELD", "getField", exactly(2), [], ALWAYS, Read, EachRow, "object.getField(name) -> value", "One field of an object, or of each object of a sequence.";
        Bracket = 170, "BRACKET", "bracket", exactly(2), ["_NO_RECURSE_"], ALWAYS, Read, EachRow, "value(nameOrPosition) -> value", "A field by name or an element by position.";
        Keys = 94, "KEYS", "keys", exactly(1), [], ALWAYS, Read, "object.keys() -> array", "The names of the fields of an object.";
        Values = 186, "VALUES", "values", exactly(1), [], ALWAYS, Read, "object.values() -> array", "The values of the fields of an object.";
        Object = 143, "OBJECT", "object", at_least(0), [], ALWAYS, Read, "r.object(name, value, ...) -> object", "Builds an object from alternating names and values.";
        HasFields = 32, "HAS_FIELDS", "hasFields", at_least(1), [], ALWAYS, Read, EachRow, "object.hasFields(selector, ...) -> bool", "True if an object has all given fields, and they are not null.";
        WithFields = 96, "WITH_FIELDS", "withFields", at_least(1), [], ALWAYS, Read, EachRow, "sequence.withFields(selector, ...) -> sequence", "The objects that have all given fields, with only these fields.";
        Pluck = 33, "PLUCK", "pluck", at_least(1), [], ALWAYS, Read, EachRow, "object.pluck(selector, ...) -> object", "Objects with only the given fields.";
        Without = 34, "WITHOUT", "without", at_least(1), [], ALWAYS, Read, EachRow, "object.without(selector, ...) -> object", "Objects without the given fields.";
        Merge = 35, "MERGE", "merge", at_least(1), [], ALWAYS, Read, EachRow, "object.merge(object, ...) -> object", "Merges objects from left to right.";
        Literal = 137, "LITERAL", "literal", between(0, 1), [], ALWAYS, Read, Whole, "r.literal(value?) -> special", "In `merge` and `update`, a value that replaces the old one instead of being merged with it.";
    }
    Array {
        Append = 29, "APPEND", "append", exactly(2), [], ALWAYS, Read, "array.append(value) -> array", "An array with one more element at its end.";
        Prepend = 80, "PREPEND", "prepend", exactly(2), [], ALWAYS, Read, "array.prepend(value) -> array", "An array with one more element at its beginning.";
        Difference = 95, "DIFFERENCE", "difference", exactly(2), ["default"], ALWAYS, Read, EachRow, "array.difference(array) -> array", "An array without the elements of another one.";
        SetInsert = 88, "SET_INSERT", "setInsert", exactly(2), [], ALWAYS, Read, "array.setInsert(value) -> array", "Adds a value to an array, without duplicates.";
        SetIntersection = 89, "SET_INTERSECTION", "setIntersection", exactly(2), [], ALWAYS, Read, "array.setIntersection(array) -> array", "The values that are in both arrays, without duplicates.";
        SetUnion = 90, "SET_UNION", "setUnion", exactly(2), [], ALWAYS, Read, "array.setUnion(array) -> array", "The values of both arrays, without duplicates.";
        SetDifference = 91, "SET_DIFFERENCE", "setDifference", exactly(2), [], ALWAYS, Read, "array.setDifference(array) -> array", "The values of one array that are not in another one, without duplicates.";
        InsertAt = 82, "INSERT_AT", "insertAt", exactly(3), [], ALWAYS, Read, "array.insertAt(position, value) -> array", "Inserts a value into an array.";
        DeleteAt = 83, "DELETE_AT", "deleteAt", between(2, 3), [], ALWAYS, Read, "array.deleteAt(position, end?) -> array", "Removes elements from an array.";
        ChangeAt = 84, "CHANGE_AT", "changeAt", exactly(3), [], ALWAYS, Read, "array.changeAt(position, value) -> array", "Replaces an element of an array.";
        SpliceAt = 85, "SPLICE_AT", "spliceAt", exactly(3), [], ALWAYS, Read, "array.spliceAt(position, array) -> array", "Inserts an array into an array.";
    }
    String {
        Match = 97, "MATCH", "match", exactly(2), [], ALWAYS, Read, "string.match(pattern) -> object", "Matches a regular expression.";
        Split = 149, "SPLIT", "split", between(1, 3), [], ALWAYS, Read, "string.split(separator?, count?) -> array", "Splits a string.";
        Upcase = 141, "UPCASE", "upcase", exactly(1), [], ALWAYS, Read, "string.upcase() -> string", "A string in upper case.";
        Downcase = 142, "DOWNCASE", "downcase", exactly(1), [], ALWAYS, Read, "string.downcase() -> string", "A string in lower case.";
        Json = 98, "JSON", "json", exactly(1), [], ALWAYS, Read, "r.json(string) -> value", "Parses a JSON text.";
        ToJsonString = 172, "TO_JSON_STRING", "toJsonString", exactly(1), [], ALWAYS, Read, "value.toJsonString() -> string", "Converts a value to JSON text.";
        Format = 197, "FORMAT", "format", exactly(2), [], ALWAYS, Read, "r.format(template, object) -> string", "Inserts the fields of an object into a template.";
        Uuid = 169, "UUID", "uuid", between(0, 1), [], NEVER, Read, "r.uuid(string?) -> string", "A random UUID, or one that is derived from a string.";
        Http = 153, "HTTP", "http", exactly(1), ["attempts", "auth", "data", "header", "method", "page", "page_limit", "params", "redirects", "result_format", "timeout", "verify"], NEVER, Request, "r.http(url) -> value", "Sends a request to a web server.";
    }
    Time {
        Now = 103, "NOW", "now", exactly(0), [], CONSTANT_NOW, Read, "r.now() -> time", "The time at which the query started.";
        Iso8601 = 99, "ISO8601", "ISO8601", exactly(1), ["default_timezone"], ALWAYS, Read, "r.ISO8601(string) -> time", "Parses a time in ISO 8601 format.";
        ToIso8601 = 100, "TO_ISO8601", "toISO8601", exactly(1), [], ALWAYS, Read, "time.toISO8601() -> string", "Converts a time to ISO 8601 format.";
        EpochTime = 101, "EPOCH_TIME", "epochTime", exactly(1), [], ALWAYS, Read, "r.epochTime(seconds) -> time", "Converts seconds since 1970 to a time.";
        ToEpochTime = 102, "TO_EPOCH_TIME", "toEpochTime", exactly(1), [], ALWAYS, Read, "time.toEpochTime() -> number", "Converts a time to seconds since 1970.";
        Time = 136, "TIME", "time", between(4, 7), [], ALWAYS, Read, "r.time(year, month, day, hours?, minutes?, seconds?, timezone) -> time", "Builds a time from its parts.";
        InTimezone = 104, "IN_TIMEZONE", "inTimezone", exactly(2), [], ALWAYS, Read, "time.inTimezone(timezone) -> time", "The same time in another time zone.";
        Timezone = 127, "TIMEZONE", "timezone", exactly(1), [], ALWAYS, Read, "time.timezone() -> string", "The time zone of a time.";
        During = 105, "DURING", "during", exactly(3), ["left_bound", "right_bound"], ALWAYS, Read, "time.during(start, end) -> bool", "True if a time is between two others.";
        Date = 106, "DATE", "date", exactly(1), [], ALWAYS, Read, "time.date() -> time", "Midnight of the day of a time.";
        TimeOfDay = 126, "TIME_OF_DAY", "timeOfDay", exactly(1), [], ALWAYS, Read, "time.timeOfDay() -> number", "The seconds since midnight of a time.";
        Year = 128, "YEAR", "year", exactly(1), [], ALWAYS, Read, "time.year() -> number", "The year of a time.";
        Month = 129, "MONTH", "month", exactly(1), [], ALWAYS, Read, "time.month() -> number", "The month of a time.";
        Day = 130, "DAY", "day", exactly(1), [], ALWAYS, Read, "time.day() -> number", "The day of the month of a time.";
        DayOfWeek = 131, "DAY_OF_WEEK", "dayOfWeek", exactly(1), [], ALWAYS, Read, "time.dayOfWeek() -> number", "The day of the week of a time, from 1 for Monday.";
        DayOfYear = 132, "DAY_OF_YEAR", "dayOfYear", exactly(1), [], ALWAYS, Read, "time.dayOfYear() -> number", "The day of the year of a time.";
        Hours = 133, "HOURS", "hours", exactly(1), [], ALWAYS, Read, "time.hours() -> number", "The hour of a time.";
        Minutes = 134, "MINUTES", "minutes", exactly(1), [], ALWAYS, Read, "time.minutes() -> number", "The minute of a time.";
        Seconds = 135, "SECONDS", "seconds", exactly(1), [], ALWAYS, Read, "time.seconds() -> number", "The seconds of a time, with their fraction.";
        Monday = 107, "MONDAY", "monday", exactly(0), [], ALWAYS, Read, "r.monday -> number", "The number of this weekday: 1.";
        Tuesday = 108, "TUESDAY", "tuesday", exactly(0), [], ALWAYS, Read, "r.tuesday -> number", "The number of this weekday: 2.";
        Wednesday = 109, "WEDNESDAY", "wednesday", exactly(0), [], ALWAYS, Read, "r.wednesday -> number", "The number of this weekday: 3.";
        Thursday = 110, "THURSDAY", "thursday", exactly(0), [], ALWAYS, Read, "r.thursday -> number", "The number of this weekday: 4.";
        Friday = 111, "FRIDAY", "friday", exactly(0), [], ALWAYS, Read, "r.friday -> number", "The number of this weekday: 5.";
        Saturday = 112, "SATURDAY", "saturday", exactly(0), [], ALWAYS, Read, "r.saturday -> number", "The number of this weekday: 6.";
        Sunday = 113, "SUNDAY", "sunday", exactly(0), [], ALWAYS, Read, "r.sunday -> number", "The number of this weekday: 7.";
        January = 114, "JANUARY", "january", exactly(0), [], ALWAYS, Read, "r.january -> number", "The number of this month: 1.";
        February = 115, "FEBRUARY", "february", exactly(0), [], ALWAYS, Read, "r.february -> number", "The number of this month: 2.";
        March = 116, "MARCH", "march", exactly(0), [], ALWAYS, Read, "r.march -> number", "The number of this month: 3.";
        April = 117, "APRIL", "april", exactly(0), [], ALWAYS, Read, "r.april -> number", "The number of this month: 4.";
        May = 118, "MAY", "may", exactly(0), [], ALWAYS, Read, "r.may -> number", "The number of this month: 5.";
        June = 119, "JUNE", "june", exactly(0), [], ALWAYS, Read, "r.june -> number", "The number of this month: 6.";
        July = 120, "JULY", "july", exactly(0), [], ALWAYS, Read, "r.july -> number", "The number of this month: 7.";
        August = 121, "AUGUST", "august", exactly(0), [], ALWAYS, Read, "r.august -> number", "The number of this month: 8.";
        September = 122, "SEPTEMBER", "september", exactly(0), [], ALWAYS, Read, "r.september -> number", "The number of this month: 9.";
        October = 123, "OCTOBER", "october", exactly(0), [], ALWAYS, Read, "r.october -> number", "The number of this month: 10.";
        November = 124, "NOVEMBER", "november", exactly(0), [], ALWAYS, Read, "r.november -> number", "The number of this month: 11.";
        December = 125, "DECEMBER", "december", exactly(0), [], ALWAYS, Read, "r.december -> number", "The number of this month: 12.";
    }
    Geography {
        GeoJson = 157, "GEOJSON", "geojson", exactly(1), [], SINGLE_SERVER, Read, "r.geojson(object) -> geometry", "Converts a GeoJSON object to a geometry.";
        ToGeoJson = 158, "TO_GEOJSON", "toGeojson", exactly(1), [], ALWAYS, Read, "geometry.toGeojson() -> object", "Converts a geometry to a GeoJSON object.";
        Point = 159, "POINT", "point", exactly(2), [], ALWAYS, Read, "r.point(longitude, latitude) -> geometry", "A point with a longitude and a latitude.";
        Line = 160, "LINE", "line", at_least(2), [], SINGLE_SERVER, Read, "r.line(point, point, ...) -> geometry", "A line through points.";
        Polygon = 161, "POLYGON", "polygon", at_least(3), [], SINGLE_SERVER, Read, "r.polygon(point, point, point, ...) -> geometry", "A polygon with the given corners.";
        PolygonSub = 171, "POLYGON_SUB", "polygonSub", exactly(2), [], SINGLE_SERVER, Read, "geometry.polygonSub(geometry) -> geometry", "Cuts a hole into a polygon.";
        Circle = 165, "CIRCLE", "circle", exactly(2), ["num_vertices", "geo_system", "unit", "fill"], SINGLE_SERVER, Read, "r.circle(center, radius) -> geometry", "A polygon or line that approximates a circle.";
        Fill = 167, "FILL", "fill", exactly(1), [], SINGLE_SERVER, Read, "geometry.fill() -> geometry", "The polygon within a closed line.";
        Distance = 162, "DISTANCE", "distance", exactly(2), ["geo_system", "unit"], SINGLE_SERVER, Read, "geometry.distance(geometry) -> number", "The shortest distance between two geometries, or the distance between two vectors.";
        Intersects = 163, "INTERSECTS", "intersects", exactly(2), [], SINGLE_SERVER, Read, EachRow, "geometry.intersects(geometry) -> bool", "True if two geometries intersect.";
        Includes = 164, "INCLUDES", "includes", exactly(2), [], SINGLE_SERVER, Read, EachRow, "geometry.includes(geometry) -> bool", "True if one geometry contains another one.";
        GetIntersecting = 166, "GET_INTERSECTING", "getIntersecting", exactly(2), ["index"], SINGLE_SERVER, Read, "table.getIntersecting(geometry) -> selection", "The documents whose geometry intersects another one.";
        GetNearest = 168, "GET_NEAREST", "getNearest", exactly(2), ["index", "max_results", "max_dist", "unit", "geo_system"], SINGLE_SERVER, Read, "table.getNearest(query) -> array", "The documents nearest to a point, or those that match a search best.";
    }
}
