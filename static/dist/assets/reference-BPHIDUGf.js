var e={datum:{example:`r.expr('Alien')
// "Alien"
r.expr([3, 1, 2]).max()
// 3`,options:[],text:[`Wraps a value of your language, so that you can call terms on it. You only need it at the start of a chain, because the driver wraps
the arguments of terms by itself.`,"All numbers are 64-bit floating-point numbers, so integers are exact up to 2^53. NaN and the infinities cannot be used, and neither\ncan JavaScript's `undefined`. Strings are UTF-8."]},array:{example:`r.expr([1, 'two', r.expr(1).add(2)])
// [1,"two",3]
r.expr([r.table('films').count(), r.table('people')('born').coerceTo('array')])
// [3,[1943,1937]]`,options:[],text:[`The elements of an array can be queries. They are evaluated from left to right, so an array is also the way to send several queries
in one request and get all their results.`,"An element cannot be a stream. Convert a stream with `coerceTo('array')` first."]},binary:{example:`r.binary(r.expr('é')).count()
// 2
r.binary(r.expr('Alien')).slice(0, 2).coerceTo('string')
// "Al"`,options:[],text:["Binary data is a sequence of bytes, such as an image or a hash. It can be stored in documents and used as a key. To send bytes from\nyour program, pass a `Buffer` in JavaScript, or `bytes` in Python. Given a query that returns a string, `r.binary` returns the UTF-8\nbytes of that string.","`count` returns the number of bytes, `slice` takes some of them, and `coerceTo('string')` reads them as UTF-8. Binary data travels\nas Base64, which makes it a third larger on the network."]},minval:{example:`r.table('films').between(r.minval, 1982, {index: 'year'})('title')
// ["Alien"]`,options:[],text:["Use it as the lower bound of [`between`](selecting.md#between) for a range without a start. It also works inside the array of a\ncompound key, and in comparisons. It cannot be stored or returned as a result."]},maxval:{example:`r.table('films').indexCreate('career', film => [film('director'), film('year')])
// {"created":1}
r.table('films').indexWait('career')('ready')
// [true]
r.table('films').between(['Ridley Scott', r.minval], ['Ridley Scott', r.maxval], {index: 'career'})('title')
// ["Alien","Blade Runner"]`,options:[],text:["Use it as the upper bound of [`between`](selecting.md#between) for a range without an end. Like `r.minval`, it cannot be stored or\nreturned. In a compound key, the two select all keys that begin with the same elements:"]},function:{example:`r.expr([1, 2, 3]).map(x => x.mul(x))
// [1,4,9]`,options:[],text:["The driver calls your function once, with placeholders as arguments, and sends the query that it returns. So the function must return\na query or a value, and only terms can depend on its parameters. JavaScript's `>`, `+`, `&&` and `if` would work on the placeholder\ninstead of the document: write `gt`, `add`, `and` and `r.branch`. Python's driver translates operators such as `>`, `+` and `&`, but\nnot `and`, `or`, `not`, `in` and `if`.","A function that runs for each element of a sequence cannot write, except in [`forEach`](control.md#foreach)."]},var:{example:`r.table('people').map(person => r.table('films').count(film => film('director').eq(person('id'))))
// [1,2]`,options:[],text:[`A parameter is a value on which you can call any term. An inner function can use the parameters of the functions around it, which is
how a subquery refers to the current document.`]},row:{example:`r.table('films').filter(r.row('year').lt(1980))('title')
// ["Alien"]`,options:[],text:["A shorter way to write a function with one parameter: `filter(r.row('year').lt(1980))` means\n`filter(film => film('year').lt(1980))`.","`r.row` cannot be used inside another function, because it would be unclear which element it means. Such a query fails before it\nruns. Give the parameters names in that case."]},do:{example:`r.table('films').get(1).do(film => film('title').add(' by ', film('director')))
// "Alien by Ridley Scott"
r.table('films').insert({id: 4, title: 'Up'}).do(result => [result('inserted'), r.table('films').count()])
// [1,4]`,options:[],text:["Evaluates its values once, and passes them to the function at the end. Use it to give a result a name, so that the rest of the query\ncan use it several times. `r.do(a, b, function)` is the same as `a.do(b, function)`.","The function may write, so `do` also makes one step follow another. Its parameters are plain values: a stream needs\n`coerceTo('array')`, and a document is not a selection inside the function."]},js:{example:`r.js('6 * 7')
// 42
r.table('films')('title').map(r.js('(title => title.padEnd(6, "."))'))
// ["Alien.","Blade Runner","Heat.."]
r.do(2, 10, r.js('builtin:pow'))
// 1024`,options:[[`timeout`,`5`,`the seconds that the code may run. For a function, the limit applies to each call`]],text:["Runs JavaScript (ES2023) on the server. If the code evaluates to a function, you can pass it to `map`, `filter` or `do`. The code\ncannot read tables.","JavaScript is slower than terms, and it is not [deterministic](#deterministic-functions), so indexes and atomic updates cannot\nuse it. Two kinds of literal strings run no JavaScript and are deterministic: `'builtin:NAME'` names a\n[built-in function](../guide/functions.md), such as `trim` or `pow`, and one that begins with `plugin:` names a function of a\n[plugin](../guide/plugins.md). RethinkDB has neither."]},call:{example:`r.call('rent', {film: 1, days: 3})
// The result of the stored function rent(film int, days int).`,options:[],text:["Runs a [stored function](../guide/triggers.md#a-function-for-applications) of SQL or PL/pgSQL, with the same permissions as in SQL. `name`\nis a function in the query's database, or `DATABASE.NAME`. The arguments are an object by the names of the parameters, or an array in their\norder. Parameters with a default can be left out, a `VARIADIC` one takes an array, and a string can be the text form of any type.\nAmong overloads, only the number and\nthe names of the arguments decide.","The result is a value, an object for a row or for `OUT` parameters, or an array of these for a set. It is null for `void`, and for a row of\nnulls. A `numeric` without a precision is a string.","A query with `call` is one [transaction](../guide/transactions.md). An error of the function undoes the whole query, even within `default`,\nand its message has the SQLSTATE. The official drivers lack this term, so use the SDK or a query in text form."]},ask:{example:`r.table('films').map(film => r.ask('price', [film('id')]))
// The result of the stored function price(film int) for each film.`,options:[],text:["Like [`call`](#call), for a function that is `STABLE` or `IMMUTABLE`. The query remains a read, so a follower can answer it, and `ask` can\nbe used in a function that runs for each element."]},args:{example:`r.table('films').getAll(r.args([1, 3]))('title')
// ["Alien","Heat"]
r.table('people').getAll(r.args(r.table('films')('director').distinct()))('born')
// [1943,1937]`,options:[],text:["Use it when a term takes any number of arguments, and you have them in an array, perhaps one that the query computes. Without it,\n`getAll([1, 3])` looks for one document whose key is that array.","The argument must be an array, so a stream needs `coerceTo('array')`. `orderBy` does not accept `r.args`."]},branch:{example:`r.table('films').map(film => r.branch(film('year').lt(1980), 'old', film('year').lt(1990), 'eighties', 'recent'))
// ["old","eighties","recent"]
r.branch(r.table('films').get(9), 'found', 'not found')
// "not found"`,options:[],text:["ReQL's `if`. With more than three arguments, it works like a chain of `else if`: conditions and values alternate, and the last\nargument is the value if no condition is true. So the number of arguments must be odd.","Only the chosen value is evaluated, so the values can be writes or `r.error`. Since null counts as false, `get` can be the condition\nfor whether a document exists."]},or:{example:`r.table('films').filter(film => film('year').lt(1980).or(film('year').gt(1990)))('title')
// ["Alien","Heat"]
r.table('films').filter(film => film('budget').gt(10).or(film('year').gt(1990))).count()
// 0
r.table('films').filter(film => film('budget').default(0).gt(10).or(film('year').gt(1990))).count()
// 1`,options:[],text:["Evaluates its arguments from left to right, and stops at the first one that is neither `false` nor null. It returns that argument\nitself, which need not be a boolean. `r.or()` without arguments is `false`.","An argument that reads a missing field is an error, not false. In a `filter`, that drops the document even if a later argument would\nbe true, so give optional fields a `default`."]},and:{example:`r.table('films').filter(film => film('year').gt(1980).and(film('rating').gt(8.2)))('title')
// ["Heat"]
r.expr(0).and('zero counts as true')
// "zero counts as true"`,options:[],text:["Evaluates its arguments from left to right, and stops at the first one that is `false` or null. Later arguments are not evaluated, so\nan earlier one can guard them. `r.and()` without arguments is `true`.","In Python, `&` binds more tightly than comparisons, so write `(a > 1) & (b < 2)`."]},not:{example:`r.table('films').filter(film => film('genres').contains('sci-fi').not())('title')
// ["Heat"]
r.expr(0).not()
// false`,options:[],text:["Returns `true` for `false` and null, and `false` for every other value. Python also accepts `~condition`."]},default:{example:`r.table('films').get(1)('budget')('dollars').default('unknown')
// "unknown"
r.table('films').get(9).default({title: 'none'})('title')
// "none"
r.expr([1, 2]).nth(5).default(message => message)
// "Index out of bounds: 5"`,options:[],text:[`Returns the value before it, unless that is null or fails because something is missing: a field, an element of an array, or the
average or minimum of an empty sequence. Then it returns its argument. It covers the whole chain before it, so one \`default\` handles
each step of a nested path. Other errors, such as a wrong type or a missing table, are not caught.`,`If the argument is a function, it gets the message of the error, or null if the value was null.`]},error:{example:`r.table('films').get(9).default(r.error('No such film.'))
// Error: No such film.
r.table('films').get(1).update(film => r.branch(film('year').lt(1980), r.error('Too old.'), {seen: true}))('first_error')
// "Too old."`,options:[],text:["Stops the query with a `ReqlUserError`, which `default` does not catch. In the function of `update` or `replace`, it refuses only the\ncurrent document: the message appears as `first_error` in the result.","Without a message, it has a meaning in two places. As the argument of `default`, it passes on the original error. As the option\n`default` of `filter`, it makes a missing field an error."]},forEach:{example:`r.table('films').forEach(film => r.table('people').get(film('director')).update(person => ({films: person('films').default(0).add(1)})))('replaced')
// 3
r.table('people')('films')
// [1,2]`,options:[],text:["The function returns a write, or an array of writes. It is the only function over a sequence that may write. The result combines\nthose of all writes: counts are added, arrays such as `generated_keys` are joined, and the first `first_error` is kept. For an empty\nsequence, the result is the empty object. Return `[]` to write nothing for an element.","The writes run one after the other, and those that are done stay if a later one fails. To copy many documents, pass the sequence to\n`insert` instead, which writes them in batches."]},typeOf:{example:`r.table('films').get(1)('genres').typeOf()
// "ARRAY"
r.table('films').filter({year: 1979}).typeOf()
// "SELECTION<STREAM>"`,options:[],text:["For a value that can be stored, the name is `NULL`, `BOOL`, `NUMBER`, `STRING`, `ARRAY`, `OBJECT`, `PTYPE<BINARY>`, `PTYPE<TIME>` or\n`PTYPE<GEOMETRY>`. Parts of queries have names such as `DB`, `TABLE`, `TABLE_SLICE`, `STREAM`, `SELECTION<STREAM>`, `SELECTION<OBJECT>`\nand `GROUPED_DATA`. These are the names that error messages use."]},coerceTo:{example:`r.expr('42').coerceTo('number')
// 42
r.table('films').map(film => [film('title'), film('year')]).coerceTo('object')
// {"Alien":1979,"Blade Runner":1982,"Heat":1995}
r.expr('42 kg').coerceTo('number')
// Error: Could not coerce \`42 kg\` to NUMBER.`,options:[],text:[`The name of the type can be in upper or lower case. A value that has the type already stays as it is. These conversions exist, and
others are an error:`,"* `'array'` reads a whole stream into an array, within the [array limit](run.md#limits). An object becomes an array of `[name, value]` pairs.\n* `'object'` builds an object from a sequence of such pairs. A name that occurs twice is an error.\n* `'string'` reads binary data as UTF-8, and writes any other value as JSON.\n* `'number'` parses a string, in decimal or with `0x` in hexadecimal. Nothing may follow the number.\n* `'binary'` returns the UTF-8 bytes of a string.\n* `'bool'` returns `false` for `false` and null, and otherwise `true`."]},info:{example:`r.table('films').info().pluck('name', 'primary_key', 'indexes')
// {"indexes":["genres","year"],"name":"films","primary_key":"id"}`,options:[],text:["The result always has the field `type`, as from `typeOf`. For a table, it also has `name`, `id`, `db`, `primary_key`, the names of\nthe `indexes`, and `doc_count_estimates` with a number for each shard. A database has `name` and `id`, a selection has its `table`,\nand a plain value is printed in `value`.","Settings that RethinkDB lacks, such as `ttl`, `columns` and `unique_indexes`, appear only for tables that use them."]},eq:{example:`r.expr({a: [1, 2]}).eq({a: [1, 2]})
// true
r.expr(1).eq('1')
// false`,options:[],text:[`Values of different types are never equal. Arrays are equal if they have equal elements in the same order, and objects if they have
the same fields with equal values. Times are equal if they are the same instant, even in different zones.`,"Null equals null. A missing field is not null: reading it is an error, so use `default(null)` or `hasFields` to find documents\nwithout it."]},ne:{example:`r.table('films').filter(film => film('director').ne('Ridley Scott'))('title')
// ["Heat"]
r.expr(1).ne(1, 2)
// true`,options:[],text:["The opposite of `eq`. With more than two arguments, it is true as soon as any two differ; it does not check that all are different.","In a `filter`, a document that lacks the field is dropped, although its field is not equal to the value. A `default` keeps it."]},lt:{example:`r.expr(1).lt(2, 3)
// true
r.expr(null).lt(1980)
// true`,options:[],text:["Uses the [order of values](#the-order-of-values). With three arguments, it tests whether the middle one is strictly between the\nothers. Since null is less than every number, a field that is null passes `lt(1980)`."]},le:{example:`r.table('films').filter(film => r.expr(1979).le(film('year'), 1982))('title')
// ["Alien","Blade Runner"]`,options:[],text:["Like `lt`, but equal values pass. With three arguments, it tests a range that includes both ends."]},gt:{example:`r.table('films').filter(film => film('rating').gt(8.3))('title')
// ["Alien"]
r.expr('5').gt(1000)
// true`,options:[],text:["Uses the [order of values](#the-order-of-values). Since every string is greater than every number, a number that was stored as a\nstring passes any `gt` with a number."]},ge:{example:`r.table('films').filter(film => film('rating').ge(8.3))('title')
// ["Alien","Heat"]
r.expr(3).ge(3, 2)
// true`,options:[],text:["Like `gt`, but equal values pass. With more arguments, it tests that they never increase."]},add:{example:`r.expr(1).add(2, 3)
// 6
r.expr('Alien ').add(r.expr(3).coerceTo('string'))
// "Alien 3"
r.expr([1]).add([2, 3])
// [1,2,3]
r.time(1979, 5, 25, 'Z').add(86400).toISO8601()
// "1979-05-26T00:00:00+00:00"
r.expr('Alien ').add(3)
// Error: Expected type STRING but found NUMBER.`,options:[],text:[`Combines its arguments from left to right. Numbers are added, strings are joined, and so are arrays. A time and a number give the
time that many seconds later, in the same zone.`,"Other mixtures are an error, so convert a number with `coerceTo('string')` before you add it to a string."]},sub:{example:`r.expr(7).sub(2, 1)
// 4
r.time(1979, 5, 26, 'Z').sub(r.time(1979, 5, 25, 'Z'))
// 86400`,options:[],text:[`Subtracts each further argument from the first one. A time minus a number is the time that many seconds earlier. A time minus a time
is the number of seconds between them, which is negative if the first one is earlier.`]},mul:{example:`r.expr(6).mul(7)
// 42
r.expr([0, 1]).mul(2)
// [0,1,0,1]`,options:[],text:[`Multiplies all arguments. An array times a whole number repeats its elements; that number must not be negative. Strings cannot be
repeated in this way.`]},div:{example:`r.expr(7).div(2)
// 3.5
r.expr(7).div(0)
// Error: Cannot divide by zero.`,options:[],text:["Divides the first argument by each further one. The result keeps its fraction, so add `floor` for a division of integers. Dividing by\nzero is an error, which `default` does not catch."]},mod:{example:`r.expr(7).mod(4)
// 3
r.expr(-7).mod(4)
// -3`,options:[],text:["Both numbers must be integers, and the second one must not be zero. The result has the sign of the first number, as in JavaScript.\nThat also holds in Python, whose own `%` differs."]},floor:{example:`r.expr(-1.5).floor()
// -2
r.table('films').map(film => film('year').div(10).floor().mul(10))
// [1970,1980,1990]`,options:[],text:["Rounds down, so a negative number moves away from zero. Use it with `div` and `mul` to put numbers into buckets."]},ceil:{example:`r.expr([1.2, -1.5, 3]).map(x => x.ceil())
// [2,-1,3]`,options:[],text:[`Rounds up, so a negative number moves towards zero. An integer stays as it is.`]},round:{example:`r.expr([2.5, -2.5, 2.4]).map(x => x.round())
// [3,-3,2]
r.expr(3.14159).mul(100).round().div(100)
// 3.14`,options:[],text:[`Halves are rounded away from zero: 2.5 becomes 3, and -2.5 becomes -3. To keep decimal places, multiply before and divide after.`]},bitAnd:{example:`r.expr(6).bitAnd(3)
// 2`,options:[],text:[`Keeps the bits that are set in all arguments, which is how you test a flag. Like all bitwise terms, it takes integers from -2^53 to
2^53 - 1, and treats negative ones as two's complement. A fraction is an error.`]},bitOr:{example:`r.expr(6).bitOr(3)
// 7`,options:[],text:["Sets the bits that are set in any argument, which is how you add a flag. The arguments are integers, as for `bitAnd`."]},bitXor:{example:`r.expr(6).bitXor(3)
// 5`,options:[],text:["Sets the bits that are set in an odd number of the arguments, which is how you toggle a flag. The arguments are integers, as for\n`bitAnd`."]},bitNot:{example:`r.expr(6).bitNot()
// -7
r.expr(7).bitAnd(r.expr(2).bitNot())
// 5`,options:[],text:["Inverts every bit. In two's complement, the result for `n` is `-n - 1`. Together with `bitAnd`, it clears a flag."]},bitSal:{example:`r.expr(1).bitSal(40)
// 1099511627776`,options:[],text:["Multiplies an integer by two to the power of the argument, which must not be negative. No bits are cut off: unlike with JavaScript's\n`<<`, the result can exceed 32 bits."]},bitSar:{example:`r.expr(16).bitSar(2)
// 4
r.expr(-5).bitSar(1)
// -3`,options:[],text:[`Divides an integer by two to the power of the argument, and rounds down. The argument must not be negative.`]},random:{example:`r.random(1, 7)
// An integer from 1 to 6.
r.random(-1, 1, {float: true})
// A number that is at least -1 and less than 1.`,options:[[`float`,"`true` without bounds, otherwise `false`","`true` returns a fraction between the bounds, which can then be fractions too"]],text:[`Without arguments, returns a fraction that is at least 0 and less than 1. With one argument, it returns an integer from 0 up to that
number, and with two, an integer from the first up to the second. **The upper bound is never returned.** For integers, the lower
bound must be less than the upper one.`,`Inside a function, each call returns a new number. The term is not [deterministic](functions.md#deterministic-functions).`]},db:{example:`r.db('test').table('films').count()
// 3
r.db('shop').tableList()
// Error: Database \`shop\` does not exist.`,options:[],text:["Use it before `table`, `tableCreate`, `tableDrop` and `tableList` to choose their database. Without it, they use the\n[option `db`](run.md#database-and-consistency) of the query or the connection, and otherwise `test`. A database that does not exist is\nan error."]},dbCreate:{example:`r.dbCreate('archive')('dbs_created')
// 1
r.branch(r.dbList().contains('archive'), 'exists', r.dbCreate('archive'))
// "exists"`,options:[],text:["The new database has no tables. The result has `dbs_created`, and `config_changes` with the name and the `id` of the database. A name\nthat is taken is an error, so a setup script should look at `dbList` first:"]},dbDrop:{example:`r.dbDrop('test').pluck('dbs_dropped', 'tables_dropped')
// {"dbs_dropped":1,"tables_dropped":3}`,options:[],text:["Deletes the database with all its tables and documents, which cannot be undone. The result has `dbs_dropped`, `tables_dropped`, and\nthe former configuration in `config_changes`. A database that does not exist is an error."]},dbList:{example:`r.dbList()
// ["rethinkdb","test"]`,options:[],text:["The array is sorted, and includes the system database `rethinkdb`. Use `contains` on it to find out whether a database exists.\nAn API key gets only the databases that it may read."]},tableCreate:{example:`r.tableCreate('sessions', {primaryKey: 'token', ttl: {field: 'expires'}})('tables_created')
// 1
r.tableCreate('users', {columns: [{name: 'mail', type: 'text', nullable: false}]})('tables_created')
// 1
r.table('users').insert({id: 1})('first_error')
// "Column \`mail\` must have a value."
r.tableCreate('films')
// Error: Table \`test.films\` already exists.`,options:[[`primaryKey`,"`'id'`",`the name of the field with the primary key`],[`durability`,"`'hard'`","the default for writes to the table. `'soft'` answers a write before it is on disk"],[`shards`,`1, or the cluster's default`,`the number of parts into which the documents are divided, at most 64. See [Shards](../guide/partitions.md)`],[`replicas`,`3, or the number of servers`,"the number of replicas of each shard, or an object with a number for each server tag. Two get a third if there is a server for it. A table with one shard, no tags and no `partition` is on every server anyway"],[`primaryReplicaTag`,`none`,"the tag of the servers that are primary replicas. It is required if `replicas` is an object, and an error otherwise"],[`nonvotingReplicaTags`,"`[]`","the tags whose replicas are configured as non-voting. It needs `replicas` as an object"],[`partition`,"`'key'` with several shards or tags","what chooses the shard of a document in a cluster. `'prefix'` keeps documents together whose array keys have the same first element. With null, every server stores the whole table"],[`ttl`,`none`,"`{field: 'expires'}` deletes each document at the time in that field. With `seconds`, it is deleted that long after this time. Without the field, or with null, a document stays; a write with any other value is refused"],[`longKeys`,"`false`","`true` allows primary keys of up to 1,536 bytes instead of 127. It cannot be turned off again"],[`data`,`none`,`data of your own, which is stored in the table's configuration`],[`columns`,"`[]`","[declared fields](../guide/declarations.md), each with `name` and `type`, and perhaps `nullable` and `default`"],[`keyColumns`,"`[]`",`the columns whose values form the primary key, which is then an array`],[`checks`,"`[]`","conditions that every document must meet, each with a `name` and the text of a `function`"],[`uniqueKeys`,"`[]`","sets of `columns` whose values must be unique in the table"],[`foreignKeys`,"`[]`","sets of `columns` that must refer to a document of another `table`"],[`tableType`,`none`,"an object whose `kind` marks a [user table, shared table or stream](../guide/user-tables.md). SQL sets it together with the columns that such a table needs, so create these tables with SQL"],[`sql`,`none`,`the comments and original texts that SQL keeps for a table. A restore passes it on. It has no effect on writes`]],text:["The new table is empty, and accepts any document unless you declare columns or checks. The result has `tables_created`, and the\ntable's [configuration](#config) in `config_changes`. A name that is taken is an error.",`Every document has a *primary key*, a field whose value is unique in the table. The name of this field cannot be changed later.`,"RethinkDB has only the first six options. If a driver refuses one of the others, create the table and then update its `config()`."]},tableDrop:{example:`r.tableDrop('people')('tables_dropped')
// 1`,options:[],text:["Deletes the table with its documents and indexes, which cannot be undone. Its changefeeds end with an error. The result has\n`tables_dropped`, and the former configuration in `config_changes`.","A table that does not exist is an error, and so is one to which a foreign key of another table refers. To delete the documents and\nkeep the table, use [`delete`](writing.md#delete)."]},tableList:{example:`r.tableList()
// ["cinemas","films","people"]
r.db('rethinkdb').tableList().contains('table_config')
// true`,options:[],text:["The array is sorted. `r.tableList()` lists the default database. For the database `rethinkdb`, it returns the system tables that\nRethinkDB has; PhotonDB's additional ones can be read, but are not listed. An API key gets only the tables that it may read."]},config:{example:`r.table('films').config().pluck('name', 'durability', 'indexes')
// {"durability":"hard","indexes":["genres","year"],"name":"films"}
r.table('films').config().update({name: 'movies'})('replaced')
// 1
r.tableList()
// ["cinemas","movies","people"]`,options:[],text:["Returns the table's document in the system table `table_config`, or the database's in `db_config`. That of a table has its `name`,\n`db`, `primary_key`, `durability`, `shards` and `indexes`, and further settings if they are used.","The result is a selection, so `update` changes the settings. That is also how you rename a table or a database. As with other writes,\nan invalid setting is reported in `errors` and `first_error`."]},status:{example:`r.table('films').status()('status')
// {"all_replicas_ready":true,"ready_for_outdated_reads":true,"ready_for_reads":true,"ready_for_writes":true}`,options:[],text:["Returns the table's document in the system table `table_status`, which cannot be written. Its field `status` has four booleans that\nsay what the table is ready for, and `shards` has the state of each replica. To wait for one of the four, use `wait`."]},wait:{example:`r.table('films').wait()
// {"ready":1}
r.db('test').wait({waitFor: 'ready_for_writes', timeout: 30})
// {"ready":3}`,options:[[`waitFor`,"`'all_replicas_ready'`","the condition. The weaker ones are `'ready_for_writes'`, `'ready_for_reads'` and `'ready_for_outdated_reads'`"],[`timeout`,`none`,"the whole seconds after which it fails with a `ReqlOpFailedError`. With 0, it always fails"]],text:["Use it after `reconfigure` or a restart of a cluster, before you send queries that need the table. On a database, it waits for all its\ntables. The result counts them in `ready`. It does not wait for indexes: use [`indexWait`](indexes.md#indexwait) for those."]},reconfigure:{example:`r.table('films').reconfigure({shards: 2, replicas: 1, dryRun: true})('config_changes')(0)('new_val')('shards').count()
// 2
r.table('films').reconfigure({shards: 2})
// Error: Missing required argument \`replicas\`.`,options:[[`shards`,`required`,`the number of shards, from 1 to 64`],[`replicas`,`required`,`the number of replicas of each shard, or an object with a number for each server tag`],[`primaryReplicaTag`,`none`,"the tag of the servers that are primary replicas. It is required if `replicas` is an object, and an error otherwise"],[`nonvotingReplicaTags`,"`[]`","the tags whose replicas are configured as non-voting. It needs `replicas` as an object"],[`partition`,"unchanged; else `'key'` with several shards or tags","`'key'` or `'prefix'`, as for [`tableCreate`](#tablecreate). Null ends the partitioning"],[`dryRun`,"`false`","`true` only returns the configuration that would result"],[`emergencyRepair`,`none`,"repairs one table after servers are lost for good, and excludes the options for shards and replicas. `'unsafe_rollback'` continues with the replicas that are left. `'unsafe_rollback_or_erase'` also gives up documents that have no replica left. Both can lose writes, so follow the [runbook](../guide/runbook.md)"]],text:[`Sets how many shards and replicas a table has, and the server chooses where they go. On a database, it changes all its tables. The
documents move in the background, and \`wait\` returns when they have arrived. Asking for more replicas than there are servers is an
error.`,"The result has `reconfigured`, and the old and new state in `config_changes` and `status_changes`.",`[Shards](../guide/partitions.md) explains how a cluster places them, which differs from RethinkDB.`]},rebalance:{example:`r.table('films').rebalance()('rebalanced')
// 1`,options:[],text:[`Spreads the replicas of a table evenly over the servers. A cluster with [automatic sharding](../guide/partitions.md#automatic-sharding)
does that by itself, and hashes keep the shards equally large. On a database, it applies to all its tables.`,"The result has `rebalanced` and `status_changes`. Use `wait` to find out when the documents have moved."]},sync:{example:`r.table('films').insert({id: 4, title: 'Up'}, {durability: 'soft'})('inserted')
// 1
r.table('films').sync()
// {"synced":1}`,options:[],text:["Returns when all earlier writes to the table are on disk. Use it at the end of a bulk load with `durability: 'soft'`, so that you wait\nfor the disk once instead of for each write. It needs the permission `write`."]},grant:{example:`r.db('rethinkdb').table('users').insert({id: 'reporter', password: 'correct horse'})('inserted')
// 1
r.table('films').grant('reporter', {read: true, write: false})
// {"granted":1,"permissions_changes":[{"new_val":{"read":true,"write":false},"old_val":null}]}`,options:[],text:["Sets permissions for a table, for a database with `r.db(name).grant`, or for the whole server with `r.grant`. Each field of the object\nis `true` to allow, `false` to forbid, or null to inherit from the database or the server again. Fields that you leave out stay as they\nare. The permissions are:","* `read` allows reading documents.\n* `write` allows changing them.\n* `delete` allows deleting them. Unless it is set, it follows `write`. RethinkDB does not have it.\n* `config` allows creating, dropping and configuring tables and indexes.\n* `connect` allows `r.http`. It can only be set for the whole server.",`RethinkDB also lacks these, which stand for [privileges of SQL](../sql.md#users-and-grants):`,"* `truncate` allows `TRUNCATE` and `setval`. Unless it is set, it follows `write`.\n* `create` allows creating objects with SQL, which the user then owns.\n* `usage`, if it is `false` for a database or a table, suspends all other permissions there.\n* `owner` makes the user the only [owner](../sql.md#owners) of a table or a database. For a table, it includes `read`, `write`, `delete`,\n  `truncate` and `config`, unless they are `false` for that table.","The user must exist in the system table `users`, and the permissions of `admin` cannot be changed. The caller needs `read` and `write`\non the system table `permissions`. See also [Roles and API keys](../guide/access.md)."]},setWriteHook:{example:`r.table('films').setWriteHook((context, before, after) => r.branch(after.eq(null), null, after.merge({changed: context('timestamp')})))
// {"created":1}
r.table('films').get(1).update({rating: 9})('replaced')
// 1
r.table('films').get(1)('changed').typeOf()
// "PTYPE<TIME>"`,options:[],text:["A *write hook* is a function that sees each write to a table, and decides what is stored. It has three parameters: a context with the\n`primary_key` and the `timestamp` of the write, the old document, and the new one. The old document is null for an insert, and the new\none is null for a deletion.",`The hook returns the document to store, or null for a deletion. It cannot turn a deletion into a write, or a write into a deletion. To
refuse a write, it calls \`r.error\`. The function must be [deterministic](functions.md#deterministic-functions), so it cannot read tables,
and it takes the time from the context.`,"A table has one hook, and `setWriteHook(null)` removes it. The argument can also be the binary `function` from `getWriteHook`. The result\nis `{created: 1}`, `{replaced: 1}` or `{deleted: 1}`. For changes to other tables, use [triggers](../guide/triggers.md)."]},getWriteHook:{example:`r.table('films').getWriteHook()
// null
r.table('films').setWriteHook((context, before, after) => after)
// {"created":1}
r.table('people').setWriteHook(r.table('films').getWriteHook()('function'))
// {"created":1}`,options:[],text:["Returns null if the table has no hook. Otherwise, `query` is the hook as text, and `function` is a binary form that `setWriteHook`\naccepts, for example to copy it to another table. It needs the permission `config`."]},indexCreate:{example:`r.table('films').indexCreate('director')
// {"created":1}
r.table('films').indexCreate('name', film => film('title').downcase(), {unique: true})
// {"created":1}
r.table('films').indexWait().count()
// 4
r.table('films').getAll('heat', {index: 'name'})('year')
// [1995]
r.table('films').insert({id: 4, title: 'HEAT'})('errors')
// 1`,options:[[`multi`,"`false`","`true` makes each element of an array a key of its own, so that a document is found by any of its tags"],[`geo`,"`false`","`true` creates an index of geometries, for `getIntersecting` and `getNearest`"],[`unique`,"`false`","`true` refuses a write that would give two documents the same key, or a document a value that cannot be a key, such as an object. A missing or null value, or a compound key with one, is exempt. `indexCreate` reads the table first, and fails if a stored document has a value that cannot be a key. It cannot be combined with `geo`"]],text:[`Without a function, the index contains the field that has its name. With one, it contains what the function returns for each document.
A function that returns an array makes a *compound* index, which is ordered by the first element, then by the second, and so on. The
function must be [deterministic](functions.md#deterministic-functions).`,`A key can be a number, a string, a boolean, a time, binary data or an array. A document is left out of the index if its key is missing,
null, an object or an array that contains null, or if the function fails for it. Queries that use the index do not return such a document.`,"The term returns at once, and the server builds the index in the background. Queries that name it fail until it is ready, so call\n`indexWait` next. The name must differ from those of the other indexes and of the primary key.","A function that returns an object with the field `text` creates a [full-text index](../guide/search.md), and one with the field `vector`\na [vector index](../guide/vectors.md). These take no options. RethinkDB has neither them nor `unique`."]},indexDrop:{example:`r.table('films').indexDrop('year')
// {"dropped":1}
r.table('films').getAll(1979, {index: 'year'})
// Error: Index \`year\` was not found on table \`test.films\`.`,options:[],text:[`Removes the index, and leaves the documents as they are. Queries that name it fail from then on, and its changefeeds end with an error.
An index that does not exist is an error.`]},indexList:{example:`r.table('films').indexList()
// ["genres","year"]
r.expr(['year', 'rating']).difference(r.table('films').indexList()).forEach(name => r.table('films').indexCreate(name))
// {"created":1}`,options:[],text:[`The array is sorted. It includes indexes that are still being built, but not the primary key. A setup script can use it to create only
the indexes that are missing:`]},indexStatus:{example:`r.table('films').indexStatus('genres').pluck('index', 'ready', 'multi')
// [{"index":"genres","multi":true,"ready":true}]`,options:[],text:[`Returns an object for each named index, or for all if you name none, sorted by name. An unknown name is an error. The fields are:`,"* `index` is the name, and `ready` says whether queries can use it. Until then, `progress` is a fraction from 0 to 1.\n* `multi` and `geo` are its options. `unique` is present if it is true, and `kind` for a full-text or vector index.\n* `query` is its definition as text. `function` is a binary form, which `indexCreate` accepts in place of a function. Both need\n  the permission `read` or `config`.\n* `outdated` says whether it should be built again, and `error` is present if it cannot be built.\n* `failures` is present if the function fails for a quarter of 100 sampled documents, and for at least five. It has their numbers,\n  `failed` and `sampled`, and the first `error`. Missing fields do not count, and `r.error` only if no sampled document has a value. It needs\n  the permission `read`.\n* `skipped`, for a vector index, counts the documents that had an unusable vector before the index existed."]},indexWait:{example:`r.table('films').indexCreate('rating')
// {"created":1}
r.table('films').indexWait('rating').pluck('index', 'ready')
// [{"index":"rating","ready":true}]`,options:[],text:["Waits for the named indexes, or for all if you name none, and then returns the same as `indexStatus`. It has no timeout of its own. If an\nindex cannot be built, such as a unique one over duplicates, it fails with the reason."]},indexRename:{example:`r.table('films').indexRename('year', 'released')
// {"renamed":1}
r.table('films').indexRename('released', 'genres')
// Error: Index \`released\` does not exist or index \`genres\` already exists on table \`test.films\`.
r.table('films').indexRename('released', 'genres', {overwrite: true})
// {"renamed":1}`,options:[[`overwrite`,"`false`","`true` drops an index that has the new name already. Otherwise that is an error"]],text:[`The first name is the old one, and the second the new one. The index is not built again. To change the function of an index that is in
use, create the new index under another name, wait for it, and then rename it over the old one.`]},table:{example:`r.table('people')
// [{"born":1943,"id":"Michael Mann"},{"born":1937,"id":"Ridley Scott"}]
r.table('films', {readMode: 'outdated'}).count()
// 3
r.table('flims')
// Error: Table \`test.flims\` does not exist.`,options:[[`readMode`,"`'single'`","`'single'` reads the current state, and waits until the hard writes that it has seen are durable. `'majority'` also waits for soft writes. `'outdated'` does not wait, and in a [cluster](../guide/cluster.md) it allows a replica to answer that may be behind"],[`identifierFormat`,"`'name'`","for system tables: `'uuid'` refers to servers, databases and tables by their ids instead of their names"],[`acceptIncomplete`,"`false`","`true` reads what an [incomplete](../guide/views.md#failures-and-progress) view or rollup has stored, instead of failing"],[`useOutdated`,`none`,"obsolete: any value is an error. Use `readMode: 'outdated'`"]],text:["As a query of its own, it returns all documents as a stream, in the order of their primary keys. In RethinkDB, that order is arbitrary.\n`r.table(name)` uses the default database, and `r.db(name).table(name)` another one. A table that does not exist is an error."]},get:{example:`r.table('films').get(3)
// {"director":"Michael Mann","genres":["crime"],"id":3,"rating":8.3,"title":"Heat","year":1995}
r.table('films').get('3')
// null
r.table('films').get(9)('title')
// Error: Cannot perform bracket on a non-object non-sequence \`null\`.`,options:[],text:["Returns the document, or **null if there is none**. This is the fastest read. The key must have the same type as the stored one, so\n`'3'` does not find `3`. Null is not a valid key. For a secondary index, use `getAll`.","The result is a selection even if the document does not exist: `update` and `delete` then count it as `skipped`, `replace` inserts it,\nand `changes` reports when it appears."]},getAll:{example:`r.table('films').getAll(3, 1, 9)('title')
// ["Alien","Heat"]
r.table('films').getAll('horror', 'sci-fi', {index: 'genres'})('title')
// ["Alien","Alien","Blade Runner"]
r.table('cinemas').getAll('elec*', {index: 'words'})('name')
// ["Electric"]`,options:[[`index`,`the primary key`,`the index whose keys are compared`]],text:["Returns a stream, even for one key. Keys without a document are ignored, and without any key the result is empty. Null as a key is an\nerror. If you have the keys in an array, pass them with [`r.args`](functions.md#args), because an array by itself is one compound key.","The documents do not come in the order of the arguments. A document is returned once for each key that finds it, so add `distinct` when\nyou look up several keys in a multi index.",`With a [full-text index](../guide/search.md), it takes one search, and returns all documents that match.`]},between:{example:`r.table('films').between(1979, 1995, {index: 'year'})('title')
// ["Alien","Blade Runner"]
r.table('films').between(1979, 1995, {index: 'year', leftBound: 'open', rightBound: 'closed'})('title')
// ["Blade Runner","Heat"]
r.table('films').between(1980, r.maxval, {index: 'year'}).orderBy({index: r.desc('year')})('year')
// [1995,1982]`,options:[[`index`,`the primary key`,`the index whose keys are compared`],[`leftBound`,"`'closed'`","`'open'` leaves out the lower bound"],[`rightBound`,"`'open'`","`'closed'` includes the upper bound"]],text:["Returns the documents whose key is at least `lower` and **less than** `upper`. For a range without a start or an end, use `r.minval` or\n`r.maxval`; null is an error. If `lower` is above `upper`, the result is empty. Keys are compared in the\n[order of values](comparison.md#the-order-of-values), so ranges also work for strings, times and arrays.","It must follow `table` directly, or an `orderBy` on the same index, and a query can have only one. To get the range in order, add\n`orderBy` with the same index. For a condition on a second field, add a `filter` or use a [compound index](values.md#maxval)."]},betweenDeprecated:{example:``,options:[[`index`,`the primary key`,`the index whose keys are compared`],[`leftBound`,"`'closed'`","`'open'` leaves out the lower bound"],[`rightBound`,"`'open'`","`'closed'` includes the upper bound"]],text:["The form of `between` that drivers sent before RethinkDB 2.0. It differs only in accepting null for a missing bound. The server answers it\nfor old programs; current drivers have no method for it, and queries as text cannot use it. Use `between` with `r.minval` and `r.maxval`."]},filter:{example:`r.table('films').filter({director: 'Ridley Scott'})('title')
// ["Alien","Blade Runner"]
r.table('films').filter(film => film('genres').contains('sci-fi').and(film('rating').gt(8.2)))('title')
// ["Alien"]
r.table('films').filter(film => film('budget').lt(10)).count()
// 0
r.table('films').filter(film => film('budget').lt(10), {default: true}).count()
// 3`,options:[[`default`,"`false`","what counts for an element that lacks a field: `true` keeps it, and `r.error()` makes the query fail"]],text:["Keeps the elements for which the predicate is neither `false` nor null, in their order. The predicate is a function, an expression with\n`r.row`, or an object. An object matches the documents that have all its fields with equal values. A nested object matches in the same\nway, so the document may have further fields in it; wrap it in `r.literal` to demand equality. An array must be equal as a whole: to look\nfor one element, use `contains`.","**If the predicate reads a field that a document lacks, the document is left out** without an error, even under `not` or `or`. Other\nerrors stop the query.",`On a table, the [planner](../guide/planner.md) uses an index for the condition where it can, which RethinkDB does not. Otherwise every
document is read. A [plan](../guide/plans.md) shows which is the case.`]},insert:{example:`r.table('films').insert({id: 4, title: 'Up', year: 2009})
// {"deleted":0,"errors":0,"inserted":1,"replaced":0,"skipped":0,"unchanged":0}
r.table('films').insert([{id: 4, title: 'Again'}, {id: 5, title: 'Jaws'}]).pluck('inserted', 'errors')
// {"errors":1,"inserted":1}
r.table('films').insert({id: 4, rating: 8.3}, {conflict: 'update', returnChanges: true})('changes')
// [{"new_val":{"id":4,"rating":8.3,"title":"Up","year":2009},"old_val":{"id":4,"title":"Up","year":2009}}]
r.table('films').insert({id: 4, views: 1}, {conflict: (key, stored, given) => stored.merge({views: stored('views').default(0).add(given('views'))})})('replaced')
// 1
r.table('films').insert({title: 'Brazil'})('generated_keys')
// An array with one UUID.`,options:[[`conflict`,"`'error'`","`'replace'`, `'update'`, `'ignore'` or a function, for a document whose primary key exists. A duplicate in a unique index is always an error"],[`durability`,`that of the table`,"`'hard'` answers after the write is on disk. `'soft'` answers before, so a crash of the machine can lose the latest writes. In a cluster, every write is hard"],[`returnChanges`,"`false`","`true` adds the array `changes` to the result, with `old_val` and `new_val` of each document that has changed. `'always'` also lists those that are unchanged or were refused"],[`ignoreWriteHook`,"`false`","`true` skips the table's [write hook](tables.md#setwritehook) and its triggers. It needs the permission `config`"],[`returnVals`,`none`,"obsolete: any value is an error. Use `returnChanges`"]],text:[`The argument is one object, or an array or stream of them, such as another table. Inserting a few hundred documents in one query is much
faster than a query for each.`,`A primary key can be a number, a string, a boolean, a time, binary data or an array of these, and has at most 127 bytes. A document without
one gets a UUID, which the result lists in \`generated_keys\`. Unlike RethinkDB's, these UUIDs begin with the time.
A document can have 64 MiB.`,"The option `conflict` decides what happens if the key exists:","* `'error'` refuses the new document.\n* `'replace'` stores it in place of the old one.\n* `'update'` merges it into the old one, as `update` does.\n* `'ignore'` keeps the old one, and counts it as `unchanged`. RethinkDB does not have this value.\n* A deterministic function returns the document to store. Its three parameters are the name of the primary key, the old document and the new one."]},update:{example:`r.table('films').filter({director: 'Ridley Scott'}).update({seen: true})
// {"deleted":0,"errors":0,"inserted":0,"replaced":2,"skipped":0,"unchanged":0}
r.table('films').get(1).update(film => ({views: film('views').default(0).add(1)}), {returnChanges: true})('changes')(0)('new_val')('views')
// 1
r.table('films').get(9).update({seen: true})('skipped')
// 1
r.table('films').update(film => ({born: r.table('people').get(film('director'))('born')}), {nonAtomic: true})('replaced')
// 3`,options:[[`nonAtomic`,"`false`","`true` allows an argument that is not [deterministic](functions.md#deterministic-functions), such as one that reads a table or calls `r.js`. The write is then not guaranteed to be atomic"],[`durability`,`that of the table`,"`'hard'` answers after the write is on disk. `'soft'` answers before, so a crash of the machine can lose the latest writes. In a cluster, every write is hard"],[`returnChanges`,"`false`","`true` adds the array `changes` to the result, with `old_val` and `new_val` of each document that has changed. `'always'` also lists those that are unchanged or were refused"],[`ignoreWriteHook`,"`false`","`true` skips the table's [write hook](tables.md#setwritehook) and its triggers. It needs the permission `config`"],[`returnVals`,`none`,"obsolete: any value is an error. Use `returnChanges`"]],text:["The argument is an object with the fields to set, or a function that computes this object from the document. Other fields stay as they\nare. **Nested objects are merged,** while arrays and all other values are replaced. To replace a nested object or remove a field, use\n[`r.literal`](objects.md#literal). The primary key cannot be changed, and `update` never creates a document.","The function runs while the document is locked, so counters and conditional changes are safe with concurrent writers. For that, it must be\n[deterministic](functions.md#deterministic-functions). If it returns null or `{}`, the document is unchanged.","Unlike RethinkDB, the server also tests the conditions of a `filter` again under this lock, and skips a document that no longer matches. So\ntwo workers cannot [claim the same job](../guide/reql-basics.md#claiming-a-job)."]},replace:{example:`r.table('films').replace(film => film.without('rating'))('replaced')
// 3
r.table('films').get(9).replace(film => r.branch(film.eq(null), {id: 9, views: 1}, film.merge({views: film('views').add(1)})))('inserted')
// 1
r.table('films').get(1).replace({title: 'Alien'})('errors')
// 1`,options:[[`nonAtomic`,"`false`","`true` allows an argument that is not [deterministic](functions.md#deterministic-functions), such as one that reads a table or calls `r.js`. The write is then not guaranteed to be atomic"],[`durability`,`that of the table`,"`'hard'` answers after the write is on disk. `'soft'` answers before, so a crash of the machine can lose the latest writes. In a cluster, every write is hard"],[`returnChanges`,"`false`","`true` adds the array `changes` to the result, with `old_val` and `new_val` of each document that has changed. `'always'` also lists those that are unchanged or were refused"],[`ignoreWriteHook`,"`false`","`true` skips the table's [write hook](tables.md#setwritehook) and its triggers. It needs the permission `config`"],[`returnVals`,`none`,"obsolete: any value is an error. Use `returnChanges`"]],text:[`The argument is the whole new document, or a function that computes it from the old one. Fields that it lacks are gone afterwards, so this
is the usual way to remove fields. It must contain the primary key, with the same value.`,"After `get`, the document need not exist: the function then gets null, and its result is inserted. A result of null deletes the document. So\none atomic `replace` can create, change or delete, depending on what it finds. As for `update`, the function must be deterministic."]},delete:{example:`r.table('films').filter(film => film('year').lt(1980)).delete()
// {"deleted":1,"errors":0,"inserted":0,"replaced":0,"skipped":0,"unchanged":0}
r.table('films').orderBy({index: 'year'}).limit(1).delete({returnChanges: true})('changes')('old_val')('title')
// ["Blade Runner"]`,options:[[`durability`,`that of the table`,"`'hard'` answers after the write is on disk. `'soft'` answers before, so a crash of the machine can lose the latest writes. In a cluster, every write is hard"],[`returnChanges`,"`false`","`true` adds the array `changes` to the result, with `old_val` and `new_val` of each document that has changed. `'always'` also lists those that are unchanged or were refused"],[`ignoreWriteHook`,"`false`","`true` skips the table's [write hook](tables.md#setwritehook) and its triggers. It needs the permission `config`"],[`nonAtomic`,"`false`",`has no effect, because a deletion is always atomic`],[`returnVals`,`none`,"obsolete: any value is an error. Use `returnChanges`"]],text:["Deletes every document of the selection. On a table, that is all of them; the table and its indexes remain. After `get`, a document that\ndoes not exist counts as `skipped`. With `returnChanges`, the deleted documents are in `old_val`, so one query can take a job from a queue.",`A [foreign key](../guide/declarations.md) can refuse a deletion, or extend it to the documents that refer to this one.`]},map:{example:`r.table('films').map(film => ({name: film('title'), age: r.expr(2020).sub(film('year'))}))
// [{"age":41,"name":"Alien"},{"age":38,"name":"Blade Runner"},{"age":25,"name":"Heat"}]
r.expr(['a', 'b']).map(r.range(), (letter, position) => [position, letter])
// [[0,"a"],[1,"b"]]`,options:[],text:[`Returns the function's result for each element, in the same order. The result is not a selection, so it cannot be updated. If the function
fails for one element, for example on a missing field, the whole query fails. A subquery in it that returns a stream needs
\`coerceTo('array')\`.`,`With several sequences, the function has a parameter for each, and gets their elements at the same position. The result is as long as the
shortest one.`]},concatMap:{example:`r.table('films').concatMap(film => film('genres'))
// ["horror","sci-fi","sci-fi","crime"]
r.table('films').getAll(1).concatMap(film => film('genres').map(genre => [film('title'), genre]))
// [["Alien","horror"],["Alien","sci-fi"]]`,options:[],text:[`The function must return a sequence for each element: an array, or a stream such as that of \`getAll\`. The result has the elements of all
these sequences, in order. An empty one contributes nothing. Use it to flatten arrays by one level, or to join each document with several
others.`]},orderBy:{example:`r.table('films').orderBy('director', r.desc('year'))('title')
// ["Heat","Blade Runner","Alien"]
r.table('films').orderBy(film => film('title').count())('title')
// ["Heat","Alien","Blade Runner"]
r.table('films').orderBy({index: r.desc('year')}).filter({director: 'Ridley Scott'}).limit(1)('title')
// ["Blade Runner"]`,options:[[`index`,`none`,"the index that gives the order, or the name of the primary key. `r.desc(name)` reads it backwards. Arguments then only order documents with the same key"]],text:["Each argument is the name of a field or a deterministic function, and `r.desc` around it reverses its direction. Later arguments decide\nbetween elements that are equal in the earlier ones. An element that lacks the field comes first in ascending order. Values are compared in\nthe [order of values](comparison.md#the-order-of-values), so sort by `downcase()` to ignore the case of strings.",`Without an index, the server reads all elements before it returns the first one. The result is an array, or a stream if there are more than
100,000 elements, which are then sorted on disk if necessary. RethinkDB fails at that size. With a \`limit\` after it, only the first elements
are kept in memory.`,"With the option `index`, the documents are read in order, and the result is a stream. That form must directly follow `table`, or a `between`\non the same index, so put a `filter` after it. Documents that are not in the index are left out."]},asc:{example:`r.table('films').orderBy(r.asc('rating'))('rating')
// [8.1,8.3,8.5]`,options:[],text:["Wraps the name of a field, a function or the name of an index. Ascending order is the default, so you only need it for clarity, or when your\nprogram chooses the direction. It also works in the option `interleave` of `union`."]},desc:{example:`r.table('films').orderBy(r.desc('rating'))('rating')
// [8.5,8.3,8.1]
r.table('films').orderBy({index: r.desc('id')})('id')
// [3,2,1]`,options:[],text:["Wraps the name of a field, a function or the name of an index, and puts the highest value first. It applies to that one argument of `orderBy`.\nElements that lack the field come last. Any index can be read in both directions."]},skip:{example:`r.table('films').orderBy({index: 'year'}).skip(1).limit(1)('title')
// ["Blade Runner"]
r.table('films').between(1979, r.maxval, {index: 'year', leftBound: 'open'}).orderBy({index: 'year'}).limit(1)('title')
// ["Blade Runner"]`,options:[],text:["Leaves out the first `count` elements, and returns an empty sequence if there are no more. For pagination, use it after `orderBy`, with `limit`.\nDirectly on a table or a range of an index, the skipped documents are not read.",`Pages by position shift when documents are inserted between two requests. To avoid that, continue after the last key of the previous page, as in
the second example. That needs keys without duplicates, such as a compound index that ends with the primary key.`]},limit:{example:`r.table('films').orderBy(r.desc('rating')).limit(2)('title')
// ["Alien","Heat"]`,options:[],text:["Returns at most `count` elements, which must be an integer that is not negative. The result is a sequence even for `limit(1)`; use `nth(0)`\nfor the element itself. A selection stays a selection, so you can update or delete its first documents.","The position in the chain matters: `limit` before `filter` tests only the first elements. After `changes`, it ends the changefeed after that\nmany changes."]},slice:{example:`r.expr([0, 1, 2, 3, 4]).slice(1, 3)
// [1,2]
r.expr([0, 1, 2, 3, 4]).slice(1, 3, {rightBound: 'closed'})
// [1,2,3]
r.expr('Blade Runner').slice(-6)
// "Runner"`,options:[[`leftBound`,"`'closed'`","`'open'` leaves out the lower bound"],[`rightBound`,"`'open'`","`'closed'` includes the upper bound"]],text:["Returns the elements from position `start` up to **but not including** `end`, or to the last one if there is no `end`. Positions beyond the\nend are no error. A string is sliced by Unicode code points, and binary data by bytes.","In an array, a string or binary data, a negative position counts from the end. A stream does not know its length, so negative positions are an\nerror there. Python also accepts `sequence[1:3]`."]},nth:{example:`r.expr(['a', 'b', 'c']).nth(-1)
// "c"
r.table('films').filter({year: 1900}).nth(0).default(null)
// null`,options:[],text:["Returns the element itself. In an array, a negative position counts from the end; in a stream, only -1 is allowed, for the last element. A\nposition that does not exist is an error, which `default` catches. `sequence(0)` is a shorter form.",`An element of a selection can be updated or deleted.`]},offsetsOf:{example:`r.expr(['a', 'b', 'a']).offsetsOf('a')
// [0,2]
r.table('films').orderBy(r.desc('rating')).offsetsOf(film => film('title').eq('Heat'))
// [1]`,options:[],text:["The argument is a value that the elements must equal, or a function that they must satisfy. The result has all their positions in ascending\norder, and is empty if there are none. For a stream, it is a stream. After `orderBy`, it gives the rank of a document."]},isEmpty:{example:`r.table('films').filter({year: 1900}).isEmpty()
// true`,options:[],text:["Stops at the first element, so it is cheaper than comparing `count` with 0. Use it to test whether anything matches: an empty array counts as\ntrue in a condition. It does not work on strings or objects; use `count` for those."]},union:{example:`r.table('films')('title').union(r.table('cinemas')('name'))
// ["Alien","Blade Runner","Heat","Rex","Electric"]
r.expr([1, 4]).union([2, 3], {interleave: x => x})
// [1,2,3,4]`,options:[[`interleave`,"`true`","a field, a function or an array of these merges sequences that are each sorted by it, so that the result is sorted too. `true` and `false` both keep the order of the arguments"]],text:[`Returns the elements of the first sequence, then those of the second, and so on. Duplicates are kept. The result is an array if all arguments
are arrays, and otherwise a stream. It is not a selection. A union of changefeeds delivers the changes of all of them as they come.`,"RethinkDB mixes the elements of streams in an arbitrary order, unless `interleave` is `false`."]},sample:{example:`r.table('films').sample(2)('title')
// Two of the three titles.
r.table('films').sample(10).count()
// 3`,options:[],text:["Chooses `count` elements, each with the same probability and none twice, and returns them in random order. If the sequence is shorter, you get\nall of it, shuffled. It reads the whole sequence, and `count` must be within the array limit. A sample of a selection can be updated."]},fold:{example:`r.table('films').orderBy('year').fold('', (text, film) => text.add(film('title'), '; '))
// "Alien; Blade Runner; Heat; "
r.expr([1, 2, 3]).fold(0, (total, x) => total.add(x), {emit: (before, x, after) => [after]})
// [1,3,6]`,options:[[`emit`,`none`,`a function of the previous accumulator, the element and the new accumulator. It returns an array of the elements to add to the result, which may be empty`],[`finalEmit`,`none`,"a function of the last accumulator. With `emit`, it returns an array of further elements for the end. Without, it returns the result"]],text:["The function gets an accumulator and an element, and returns the next accumulator. The first accumulator is `base`, and the last one is the\nresult, so an empty sequence returns `base`. Unlike `reduce`, it guarantees the order, and the accumulator can have another type than the\nelements.","With `emit`, the result is a sequence instead, for example of running totals. That form also works on a changefeed."]},range:{example:`r.range(1, 4)
// [1,2,3]
r.range().map(n => n.mul(n)).limit(4)
// [0,1,4,9]`,options:[],text:["`r.range(end)` counts from 0, and `r.range(start, end)` from `start`, up to **but not including** `end`. Both must be integers. If `end` is not\nabove `start`, the stream is empty.","`r.range()` never ends. Use it with `limit`, or as a further sequence of `map`. Terms that need all elements, such as `count`, refuse it."]},changes:{example:`r.table('films').filter({director: 'Ridley Scott'}).changes()
// A cursor that waits for changes of these films.
r.table('films').getAll(1).pluck('title').changes({includeInitial: true, includeStates: true}).limit(3)
// [{"state":"initializing"},{"new_val":{"title":"Alien"}},{"state":"ready"}]
r.table('films').orderBy({index: 'year'}).pluck('title').limit(2).changes({includeInitial: true, includeOffsets: true}).limit(2)
// [{"new_offset":0,"new_val":{"title":"Alien"}},{"new_offset":1,"new_val":{"title":"Blade Runner"}}]
r.table('films').count().changes({includeInitial: true}).limit(1)
// [{"new_val":3}]`,options:[[`includeInitial`,"`false`","`true` begins with the current result, as objects without `old_val`. No write is missed or repeated between these and the changes. `{since: position}` resumes from the table's [change log](../guide/change-log.md) instead"],[`includeStates`,"`false`","`true` sends `{state: 'initializing'}` before the initial documents, and `{state: 'ready'}` when only changes follow"],[`includeTypes`,"`false`","`true` adds the field `type`, such as `add`, `remove`, `change`, `initial` or `state`"],[`includeOffsets`,"`false`","`true` adds `old_offset` and `new_offset`, the positions in a list. It needs `orderBy` with `limit`"],[`squash`,"`false`","`true` combines the changes of a document that are waiting for the reader. A number also holds changes back for that many seconds, to combine more"],[`changefeedQueueSize`,`100,000`,"how many changes may wait for a slow reader. Beyond that, changes are dropped, and the reader gets an object with the field `error`"]],text:["Turns a query into a stream that stays open, and sends an object with `old_val` and `new_val` whenever the result changes. `old_val` is null when\na document enters the result, and `new_val` when it leaves. Terms after `changes` apply to these objects.","It can follow a table, `get`, `getAll`, `between` and `union`, with `filter`, `map`, `pluck` and similar terms after them, and `orderBy` with\n`limit`. Unlike in RethinkDB, it can also follow [`count`, `sum`, `avg`, `min`, `max` and `eqJoin`](../guide/live.md). The functions before it\nmust not use chance or JavaScript.","A changefeed does not include changes from before it was opened, so use `includeInitial` when you connect again. The guide to\n[changefeeds](../guide/changefeeds.md) explains reconnecting, slow readers and errors."]},reduce:{example:`r.table('films').map(film => film('genres')).reduce((a, b) => a.add(b)).count()
// 4
r.expr([]).reduce((a, b) => a.add(b)).default(0)
// 0`,options:[[`base`,`none`,"accepted for compatibility, and has no effect. Use `default` or `fold`"]],text:["The function gets two values and returns their combination. Each of the two can be an element or an earlier result, and the server may combine\nparts of a table in any order. So the function must treat both parameters alike: `map` the elements to the form of the result first. If the order\nmatters, use [`fold`](sequences.md#fold).","A single element is returned without calling the function. An empty sequence is an error, which `default` catches."]},count:{example:`r.table('films').count()
// 3
r.table('films')('director').count('Ridley Scott')
// 2
r.table('films').count(film => film('year').gt(1980))
// 2
r.expr('Amélie').count()
// 6`,options:[],text:["With a value as the argument, it counts the elements that equal it. With a function, it counts those that satisfy it, and skips elements that lack\na field, as `filter` does.",`Without an argument, it also returns the number of Unicode code points in a string, of bytes in binary data, and of fields in an object. Counting a
table or a range of an index does not read the documents.`]},sum:{example:`r.expr([{price: 5}, {price: 7}, {name: 'free'}]).sum('price')
// 12
r.table('films').sum(film => film('genres').count())
// 4`,options:[[`index`,`none`,`accepted for compatibility, but using it is an error`]],text:[`Adds the elements, the values of a field, or the results of a function. Elements in which the field is missing or null are skipped, and any other
value that is not a number is an error. The sum of nothing is 0.`]},avg:{example:`r.expr([{price: 5}, {price: 7}, {name: 'free'}]).avg('price')
// 6
r.table('films').avg('budget').default(null)
// null`,options:[[`index`,`none`,`accepted for compatibility, but using it is an error`]],text:["Elements in which the field is missing or null are skipped, so they do not lower the mean. If no number is left, that is an error, which `default`\ncatches."]},min:{example:`r.table('films').min('rating').pluck('title', 'rating')
// {"rating":8.1,"title":"Blade Runner"}
r.table('films').min({index: 'year'})('year')
// 1979
r.expr([]).min().default(null)
// null`,options:[[`index`,`none`,`compares the keys of this index, and reads only one of its entries. It works directly on a table, and not together with a field`]],text:[`Returns **the whole element** with the smallest value, not the value. To get the value, read the field from the result. Values of any type are
compared, in the [order of values](comparison.md#the-order-of-values). A field that is null is not skipped, and is smaller than every number.
On a table without an argument, it compares the primary keys.`,"An empty sequence is an error. `default` catches it, except when an index or the primary key of a table is used."]},max:{example:`r.table('films').max('rating')('title')
// "Alien"
r.table('films').max({index: 'year'})('title')
// "Heat"`,options:[[`index`,`none`,`compares the keys of this index, and reads only one of its entries. It works directly on a table, and not together with a field`]],text:["Returns **the whole element** with the largest value. In all other ways it works like [`min`](#min). With an index, the result is a selection, which\nyou can update or follow with `changes`."]},distinct:{example:`r.table('films')('director').distinct()
// ["Michael Mann","Ridley Scott"]
r.table('films').distinct({index: 'genres'})
// ["crime","horror","sci-fi"]`,options:[[`index`,`none`,"returns the different keys of this index, in their order. It must directly follow `table`, or a `between` on the same index"]],text:["Compares whole elements, so select a field first to get its different values. The result is a sorted array, which must be within the array limit.\n`distinct().count()` is exempt from that limit.",`With an index, the result is a stream of any length, and the documents are not read.`]},contains:{example:`r.table('films').get(1)('genres').contains('horror', 'sci-fi')
// true
r.table('films').contains(film => film('rating').gt(9))
// false
r.table('films').filter(film => r.expr([1979, 1995]).contains(film('year')))('title')
// ["Alien","Heat"]`,options:[],text:["Each argument is a value that an element must equal, or a function that an element must satisfy. Each value needs an element of its own, so\n`contains(1, 1)` asks for two ones. Unlike in `filter`, a missing field in a function is an error.","To test whether a value is one of several, as with SQL's `IN`, call it on the array of these. It does not search within strings: use\n[`match`](strings.md#match) for that."]},group:{example:`r.table('films').group('director').count().ungroup()
// [{"group":"Michael Mann","reduction":1},{"group":"Ridley Scott","reduction":2}]
r.table('films').group('director').max('rating')('title').ungroup()
// [{"group":"Michael Mann","reduction":"Heat"},{"group":"Ridley Scott","reduction":"Alien"}]
r.table('films').group('genres', {multi: true})('title').ungroup()
// [{"group":"crime","reduction":["Heat"]},{"group":"horror","reduction":["Alien"]},{"group":"sci-fi","reduction":["Alien","Blade Runner"]}]`,options:[[`index`,`none`,"groups by the keys of this index, in addition to any arguments. It must directly follow `table`"],[`multi`,"`false`","`true` puts an element whose value is an array into a group once for each item of that array, also for equal items"]],text:[`Elements with the same value of a field or function form a group. With several arguments, the key of a group is the array of their values. Elements
that lack the field form the group null.`,"**Every later term applies to each group separately,** until `ungroup`. So `count` counts each group, and `orderBy` with `limit` finds the first\nelements of each. A second `group` needs an `ungroup` before it.","The JavaScript driver returns groups as an array of objects with `group` and `reduction`, and the Python driver as a dictionary. The examples use\n`ungroup`, which gives the same array everywhere.",`Without an aggregation, the elements of all groups count towards the array limit together. With one, there can be any number of groups, whereas
RethinkDB allows only as many as an array has elements.`]},ungroup:{example:`r.table('films').group('director').count().ungroup().orderBy(r.desc('reduction')).limit(1)
// [{"group":"Ridley Scott","reduction":2}]
r.table('films').group('director').count().ungroup().filter(entry => entry('reduction').gt(1))('group')
// ["Ridley Scott"]`,options:[],text:["Each group becomes an object with its key in `group` and its value in `reduction`, sorted by key. Later terms apply to this array as a whole. That\nis how you sort the groups by their values, or filter them as with SQL's `HAVING`.",`If there are more than 100,000 groups, the result is a stream.`]},percentile:{example:`r.table('films').percentile(50, 'rating')
// 8.3
r.expr([1, 2, 3, 4, 10]).percentile([25, 50, 87.5])
// [2,3,7]`,options:[],text:[`The percentage is from 0 to 100, so 50 gives the median. If it falls between two numbers, the result is interpolated between them. With an array of
percentages, the result is an array, and the sequence is read only once.`,"Without `field`, the elements themselves are used. The result is exact, so all numbers must fit into the memory of the query. An empty sequence is an\nerror, which `default` catches."]},correlation:{example:`r.expr([{size: 1, price: 2.5}, {size: 2, price: 4}, {size: 4, price: 9}]).correlation('size', 'price')
// 0.9938143736381273
r.expr([{size: 1, price: 2.5}]).correlation('size', 'price').default(null)
// null`,options:[],text:["Returns Pearson's coefficient: 1 if the two fields rise together on a straight line, -1 if one falls as the other rises, and about 0 if there is no such\nline. It is not defined for fewer than two elements, or if one field is always the same. That is an error, which `default` catches."]},resample:{example:`r.expr([{at: 0, t: 20}, {at: 30, t: 22}, {at: 130, t: 25}]).resample('at', 't', 60)
// [{"time":0,"value":21},{"time":60,"value":null},{"time":120,"value":25}]
r.expr([{at: 0, t: 20}, {at: 30, t: 22}, {at: 130, t: 25}]).resample('at', 't', 60, {fill: 'linear'})('value')
// [21,23,25]
r.range(48).map(n => ({at: r.time(2026, 3, 28, '+01:00').add(n.mul(3600)), t: n})).resample('at', 't', 1, {unit: 'day', timezone: 'Europe/Berlin', method: 'count'})('value')
// [24,23,1]`,options:[[`method`,"`'avg'`","how the values of a step are combined: `'avg'`, `'sum'`, `'min'`, `'max'`, `'first'`, `'last'` or `'count'`"],[`fill`,"null; 0 for `'count'`","the value of a step without values: a number, null, `'previous'` to repeat the one before it, or `'linear'` to interpolate between its neighbours"],[`unit`,`seconds`,"`'day'`, `'week'`, `'month'`, `'quarter'` or `'year'`. `length` is then a whole number of these, up to 1,000"],[`timezone`,"`'UTC'`","with `unit`: the zone of the calendar, as a name such as `'Europe/Berlin'`"]],text:["Divides time into steps of `length` seconds, and combines the values in each. The result has every step from the first value to the last one, including\nthose without values. The `time` of a step is its start.","Steps in seconds are aligned to the start of 1970 in UTC. For local days, weeks that begin on Monday, or months, use `unit`: these steps follow the\ncalendar, so a day can have 23 hours."]},movingAverage:{example:`r.expr([{at: 0, t: 20}, {at: 30, t: 22}, {at: 70, t: 25}]).movingAverage('at', 't', 60)
// [{"time":0,"value":20},{"time":30,"value":21},{"time":70,"value":23.5}]`,options:[[`method`,"`'simple'`","with `'exponential'`, all earlier values count, and the weight of a value halves after each span"]],text:[`Smooths a series, and returns one element for each of its values. The span is measured in time, not in elements, so it works with irregular times. It must
be positive, and a value that is exactly as old as the span is outside of it.`]},rate:{example:`r.expr([{at: 0, bytes: 100}, {at: 10, bytes: 600}, {at: 20, bytes: 50}]).rate('at', 'bytes')
// [{"time":10,"value":50},{"time":20,"value":5}]`,options:[],text:[`Turns a counter, such as the bytes sent so far, into a speed. The result has an element for each time except the first. A counter that is lower than before
is taken to have started again from zero, so a rate is not suited to values that can fall. Of several values with the same time, the highest one counts.`]},fft:{example:`r.range(8).map(n => ({at: n, up: n.mod(2)})).fft('at', 'up').pluck('frequency', 'amplitude')
// [{"amplitude":0.5,"frequency":0},{"amplitude":0,"frequency":0.125},{"amplitude":0,"frequency":0.25},{"amplitude":0,"frequency":0.375},{"amplitude":0.5,"frequency":0.5}]`,options:[],text:["Finds what repeats in a series. Each element of the result is a wave with `frequency`, `amplitude` and `phase`, by ascending frequency. The frequency is in\nwaves per second, or per unit of the times if they are numbers. The wave with the frequency 0 is the mean.","The times must be evenly spaced, or the query fails. Use `resample` with `fill` first if they are not."]},innerJoin:{example:`r.table('films').innerJoin(r.table('people'), (film, person) => film('year').sub(person('born')).lt(40)).map(pair => [pair('left')('title'), pair('right')('id')])
// [["Alien","Michael Mann"],["Blade Runner","Michael Mann"]]`,options:[],text:[`The predicate is a function of a left and a right element, and can be any condition. An element with several partners is in several pairs, and one
without a partner is left out. The pairs are in the order of the left side.`,`In general, the server has to test every left element with every right one, which is slow for large tables. The [planner](../guide/planner.md) can avoid
that when the predicate compares fields for equality.`]},outerJoin:{example:`r.table('films').outerJoin(r.table('people'), (film, person) => film('director').eq(person('id')).and(person('born').gt(1940))).map(pair => [pair('left')('title'), pair('right')('born').default(null)])
// [["Alien",null],["Blade Runner",null],["Heat",1943]]`,options:[],text:["Works like `innerJoin`, but also returns each left element that has no partner, as an object **without the field `right`**. That is SQL's `LEFT JOIN`.\nRight elements without a partner are left out. If the right side is a table with a suitable key, `eqJoin` with `outer` does the same by lookups."]},eqJoin:{example:`r.table('films').eqJoin('director', r.table('people')).map(pair => [pair('left')('title'), pair('right')('born')])
// [["Alien",1937],["Blade Runner",1937],["Heat",1943]]
r.expr([{wanted: 1982}, {wanted: 2001}]).eqJoin('wanted', r.table('films'), {index: 'year', outer: true}).pluck('left', {right: 'title'})
// [{"left":{"wanted":1982},"right":{"title":"Blade Runner"}},{"left":{"wanted":2001}}]`,options:[[`index`,`the primary key`,`the index of the table in which the values are looked up`],[`outer`,"`false`","`true` also returns an element without a partner, as an object with only `left`. RethinkDB does not have this option"],[`ordered`,"`false`","not needed for the order of the left side. As in RethinkDB, `true` reverses the order among the partners of one element"]],text:["For each element, it takes the value of a field or function, and looks it up in the table, as `getAll` does. Each document that it finds gives one pair. An\nelement is left out if its field is missing or null, or if it has no partner.","The pairs are always in the order of the left side, which RethinkDB only guarantees with `ordered`. Unlike there, `changes` can\n[follow the join](../guide/live.md)."]},zip:{example:`r.table('films').getAll(3).eqJoin('director', r.table('people')).zip().pluck('id', 'title', 'born')
// [{"born":1943,"id":"Michael Mann","title":"Heat"}]
r.table('films').getAll(3).eqJoin('director', r.table('people')).without({right: 'id'}).zip().pluck('id', 'title', 'born')
// [{"born":1943,"id":3,"title":"Heat"}]`,options:[],text:["Merges `right` into `left`, as `merge` does. A pair without `right` becomes its left element.","**Where both have a field, the right one wins.** That usually includes `id`, so remove it from the right side first if you need the left one's."]},getField:{example:`r.table('films').get(1).getField('title')
// "Alien"
r.expr([{a: 1}, {b: 2}, {a: 3}]).getField('a')
// [1,3]
r.table('films').get(1).getField('budget')
// Error: No attribute \`budget\` in object:`,options:[],text:["On an object, a missing field is an error, which `default` catches. A field that is null is returned as null. On a sequence, the result has the field of\neach element, and elements that lack it are skipped.","The name can be computed by the query. [`object('name')`](#brackets) is the usual, shorter form."]},bracket:{example:`r.table('films').get(1)('genres')(0)
// "horror"
r.table('films')('title')
// ["Alien","Blade Runner","Heat"]`,options:[],text:["With a string, it works like `getField`, and with a number like [`nth`](sequences.md#nth). JavaScript writes it with parentheses, and Python with square\nbrackets. Chain several to reach nested values.","JavaScript's own `film.title` and `film['title']` do not read a field, because `film` is a query and not the document."]},keys:{example:`r.table('films').get(1).keys()
// ["director","genres","id","rating","title","year"]
r.table('people').concatMap(person => person.keys()).distinct()
// ["born","id"]`,options:[],text:["The names are sorted, and include those of fields that are null. Only the top level is listed. It takes one object, so use `map` or `concatMap` for a\nsequence."]},values:{example:`r.expr({b: 1, a: 2}).values()
// [2,1]`,options:[],text:["The values are in the order of the sorted names, so they match the result of `keys`. To get names and values together, use `coerceTo('array')`."]},object:{example:`r.table('films').map(film => r.object(film('title'), film('year')))
// [{"Alien":1979},{"Blade Runner":1982},{"Heat":1995}]`,options:[],text:[`Use it when the name of a field is computed by the query. The number of arguments must be even, each name must be a string, and a name that occurs twice is
an error.`]},hasFields:{example:`r.expr({a: 1, b: null}).hasFields('b')
// false
r.expr([{id: 1, address: {city: 'Oslo'}}, {id: 2, address: {}}]).hasFields({address: 'city'})('id')
// [1]
r.table('films').filter(film => film.hasFields('budget').not()).count()
// 3`,options:[],text:["On an object, it returns a boolean. On a sequence, it works like a `filter`, and returns the elements that have the fields. It takes\n[selectors](#selectors), so it can test nested fields.","**A field that is null counts as missing.** To find out whether it is there at all, use `keys().contains(name)`."]},withFields:{example:`r.expr([{id: 1, mail: 'ann@example.com', age: 34}, {id: 2, age: 19}]).withFields('id', 'mail')
// [{"id":1,"mail":"ann@example.com"}]`,options:[],text:["The same as `hasFields` followed by `pluck`, with the same [selectors](#selectors). So every object of the result has all the fields, and none of them is\nnull. It only works on a sequence."]},pluck:{example:`r.table('films').get(1).pluck('title', 'year', 'budget')
// {"title":"Alien","year":1979}
r.expr({id: 1, cast: [{name: 'Weaver', role: 'Ripley'}, {name: 'Holm', role: 'Ash'}]}).pluck({cast: 'name'})
// {"cast":[{"name":"Weaver"},{"name":"Holm"}]}`,options:[],text:["Takes [selectors](#selectors). A field that an object lacks is left out without an error, so an object with none of them becomes `{}`. If a nested selector\nmeets an array, it applies to each object in it.","The result is not a selection, so put `update` or `delete` on the query without `pluck`. To get values instead of objects, use `getField`."]},without:{example:`r.table('films').get(1).without('genres', 'rating', 'director')
// {"id":1,"title":"Alien","year":1979}
r.expr({name: 'Ann', login: {user: 'ann', hash: 'x1'}}).without({login: 'hash'})
// {"login":{"user":"ann"},"name":"Ann"}`,options:[],text:["The opposite of `pluck`, with the same [selectors](#selectors). A field that an object lacks is no error.","To remove a field from stored documents, use it in [`replace`](writing.md#replace). In `update`, it has no effect, because `update` keeps the fields that it\nis not given."]},merge:{example:`r.expr({a: {b: 1, c: 2}, list: [1]}).merge({a: {b: 3}, list: [2]})
// {"a":{"b":3,"c":2},"list":[2]}
r.table('people').merge(person => ({films: r.table('films').filter({director: person('id')})('title').coerceTo('array')}))
// [{"born":1943,"films":["Heat"],"id":"Michael Mann"},{"born":1937,"films":["Alien","Blade Runner"],"id":"Ridley Scott"}]`,options:[],text:["Returns an object with the fields of all arguments. If a field is in several, the last one wins, except that two nested objects are merged in the same way.\nArrays are replaced, not joined. [`r.literal`](#literal) replaces a nested object.","An argument can be a function of the object so far. Use that to add computed fields, or the result of a subquery. A subquery that returns a stream needs\n`coerceTo('array')`."]},literal:{example:`r.expr({a: {b: 1, c: 2}}).merge({a: r.literal({b: 3})})
// {"a":{"b":3}}
r.table('films').get(1).update({rating: r.literal()})('replaced')
// 1
r.table('films').get(1).keys()
// ["director","genres","id","title","year"]`,options:[],text:["Without it, `update({settings: {}})` changes nothing, because the empty object is merged into the old one. `r.literal({})` replaces the old object.\n**Without an argument, `r.literal()` removes the field.**","In the object of a `filter`, it demands that a nested object is equal as a whole. Elsewhere it is an error, and one literal cannot contain another."]},append:{example:`r.expr([1, 2]).append([3, 4])
// [1,2,[3,4]]
r.table('films').get(1)('awards').default([]).append('Oscar')
// ["Oscar"]`,options:[],text:["The value becomes one element, even if it is an array. To join two arrays, use `add`. If a document may lack the array, put `default([])` before it."]},prepend:{example:`r.expr([3, 2, 1]).prepend(4).limit(3)
// [4,3,2]`,options:[],text:["The value becomes the first element, even if it is an array. Together with `limit`, it keeps a list of the latest few values."]},difference:{example:`r.expr([1, 2, 1, 3, 3]).difference([1])
// [2,3,3]`,options:[[`default`,`none`,`accepted for compatibility, and has no effect`]],text:[`Removes every element that equals one of the argument's. The others keep their order and their duplicates. This is the way to remove a value from an array;
the argument must be an array even for one value. Both sides can also be streams.`]},setInsert:{example:`r.expr([1, 2]).setInsert(2)
// [1,2]
r.expr([1, 1, 2]).setInsert(3)
// [1,2,3]`,options:[],text:[`Appends the value unless the array has it already, so repeating it changes nothing. Duplicates that the array had before are removed too.`]},setIntersection:{example:`r.expr([1, 2, 3]).setIntersection([4, 3, 2])
// [3,2]
r.table('films').filter(film => film('genres').setIntersection(['crime', 'horror']).isEmpty().not())('title')
// ["Alien","Heat"]`,options:[],text:["The values come in the order of the second array. Use it with `isEmpty` to test whether two arrays have anything in common."]},setUnion:{example:`r.expr([3, 1]).setUnion([2, 3])
// [3,1,2]`,options:[],text:["The values of the first array come first, followed by the new ones of the second. Unlike `distinct`, it does not sort, so `setUnion([])` removes duplicates\nand keeps the order."]},setDifference:{example:`r.expr([1, 2, 1, 3, 3]).setDifference([1])
// [2,3]`,options:[],text:["The values keep the order of the first array. It differs from `difference` in removing duplicates from what is left."]},insertAt:{example:`r.expr(['a', 'c']).insertAt(1, 'b')
// ["a","b","c"]
r.expr(['a', 'b']).insertAt(-1, 'c')
// ["a","b","c"]`,options:[],text:[`The value goes before the element at the position, which counts from 0. The length of the array is a valid position, and appends. A negative position counts
from the end, where -1 appends. A position outside of the array is an error.`]},deleteAt:{example:`r.expr(['a', 'b', 'c', 'd']).deleteAt(-1)
// ["a","b","c"]
r.expr(['a', 'b', 'c', 'd']).deleteAt(1, 3)
// ["a","d"]`,options:[],text:["Removes the element at a position, or those from there up to **but not including** `end`. Negative positions count from the end, where -1 is the last element.\nUnlike in `slice`, a position outside of the array is an error. To remove elements by their value, use `difference` or `filter`."]},changeAt:{example:`r.expr(['a', 'x']).changeAt(1, 'b')
// ["a","b"]
r.expr(['a', 'x']).changeAt(2, 'b')
// Error: Index \`2\` out of bounds for array of size: \`2\`.`,options:[],text:["The element must exist. A negative position counts from the end, where -1 is the last element. To change the elements that meet a condition, use `map` with\n`r.branch` instead."]},spliceAt:{example:`r.expr([1, 4]).spliceAt(1, [2, 3])
// [1,2,3,4]`,options:[],text:["Inserts each element of the argument, whereas `insertAt` would insert the array as one element. Positions work as for `insertAt`. Unlike JavaScript's `splice`,\nit removes nothing."]},match:{example:`r.table('films').filter(film => film('title').match('(?i)^a'))('title')
// ["Alien"]
r.expr('Blade Runner').match('R(un+)')
// {"end":10,"groups":[{"end":10,"start":7,"str":"unn"}],"start":6,"str":"Runn"}
r.expr('Heat').match('[0-9]+')
// null`,options:[],text:["Returns the first match, or null if there is none, so it works as the condition of a `filter`. The match has the text in `str`, and its position in `start` and\n`end`, counted in bytes of UTF-8. `groups` has the same for each pair of parentheses, or null for one that took no part.","The pattern is a string in the syntax of RE2, which has no backreferences and no lookaround. It can match anywhere, unless you anchor it with `^` and `$`. Flags\ngo at its start: `(?i)` ignores case, `(?m)` lets the anchors match at each line, and `(?s)` lets a dot match a line break.",`To search for words in a large table, use a [full-text index](../guide/search.md).`]},split:{example:`r.expr(' Blade   Runner ').split()
// ["Blade","Runner"]
r.expr('a,b,,c').split(',')
// ["a","b","","c"]
r.expr('key=a=b').split('=', 1)
// ["key","a=b"]`,options:[],text:[`Without a separator, or with null, it splits at runs of white space, and returns no empty parts. With a separator, which is plain text and not a pattern, it
splits at each occurrence, and keeps empty parts. The empty string splits before each code point that is no combining mark, so letters keep
their accents.`,"`count` is the highest number of splits, so the result has at most one part more. The last part is the rest of the string."]},upcase:{example:`r.expr('Amélie').upcase()
// "AMéLIE"`,options:[],text:["Only the ASCII letters `a` to `z` change, as in RethinkDB. Letters with accents and those of other scripts stay as they are."]},downcase:{example:`r.expr('ÉCOLE Normale').downcase()
// "École normale"`,options:[],text:["Only the ASCII letters `A` to `Z` change. An index on the result finds such strings whatever their case. For other letters, use `match` with `(?i)`, or a\nfull-text index."]},json:{example:`r.json('[1, 2, {"a": null}]')
// [1,2,{"a":null}]
r.json('{a: 1}')
// Error: Failed to parse "{a: 1}" as JSON: Missing a name for object member.`,options:[],text:[`The server parses the string, and returns its value. Invalid JSON is an error. Use it for JSON that is stored as a string, or to pass on JSON that your program
has as text, without parsing it in the driver.`]},toJsonString:{example:`r.expr({b: [1, 2], a: 'x'}).toJsonString()
// "{\\"a\\":\\"x\\",\\"b\\":[1,2]}"`,options:[],text:["The text has no white space, and the fields of objects are sorted by name. Unlike with `coerceTo('string')`, a string gets quotation marks. Times and binary data\nare written as objects with `$reql_type$`, which `r.json` reads back. The JavaScript driver also calls it `toJSON`."]},format:{example:`r.format('{title} ({year})', r.table('films').get(1))
// "Alien (1979)"`,options:[],text:["Each `{name}` in the template is replaced by that field of the object: a string as it is, and any other value as JSON. A missing field is an error. The template\ncannot contain other braces, and a name cannot refer to a nested field.","The official drivers for JavaScript (2.4.2) and Python (2.4.10) have no method for this term. Use it where a query is text, or join strings with `add`."]},uuid:{example:`r.uuid('Alien')
// "b60f3a03-dc0b-56c7-ad6e-ade34484b604"
r.uuid()
// A random UUID.`,options:[],text:[`Without an argument, it returns a new random UUID (version 4) each time. With a string, it returns the same UUID for the same string (version 5), on every server
and in RethinkDB. That turns a long value, such as a URL, into a short primary key. It is based on SHA-1, and is not suited to hiding passwords.`,`Only the form with a string is [deterministic](functions.md#deterministic-functions).`]},http:{example:`r.table('films').insert(r.http('https://example.com/films.json', {params: {year: 1979}}))
r.http('https://example.com/films', {method: 'POST', header: {'Content-Type': 'application/json'}, data: r.table('films').get(1).toJsonString()})
r.http('https://example.com/films', {page: response => response('body')('next').default(null), pageLimit: 10})`,options:[[`method`,"`'GET'`","`'HEAD'`, `'POST'`, `'PUT'`, `'PATCH'` or `'DELETE'`. The result of `'HEAD'` is null"],[`params`,`none`,`an object whose fields are added to the URL as its query string`],[`header`,`none`,"further headers, as an object or as an array of lines such as `'Accept: text/csv'`"],[`data`,`none`,"the body of the request. A string is sent as it is. An object is sent as a form with `'POST'`, and as JSON with `'PUT'`, `'PATCH'` and `'DELETE'`"],[`auth`,`none`,"an object with `user` and `pass`, and with `type: 'digest'` for other than basic authentication"],[`resultFormat`,"`'auto'`","how the body is read: `'json'`, `'jsonp'`, `'text'` or `'binary'`. `'auto'` decides by the content type"],[`timeout`,`30`,`the seconds that all attempts together may take, at most 3,600`],[`attempts`,`5`,"how often the request is sent in all, if the connection fails or the status is 408, 500, 502, 503 or 504. That also applies to `'POST'`, so use 1 if a request must not be repeated"],[`redirects`,`1`,`how many redirects are followed`],[`verify`,"`true`","`false` accepts any TLS certificate"],[`page`,`none`,"how to find the next page: a function, or `'link-next'` to follow the header `Link`"],[`pageLimit`,"required with `page`",`the highest number of requests, or -1 for no limit`]],text:["The server sends the request, and the result is the body of the response. JSON is parsed, so you can pass it straight to `insert`. A status outside of 200 to 299\nis an error, and so is a failed connection; `default` catches both. A response can have 64 MiB.","The user needs the permission `connect`. The server can reach private addresses too, unless it was started with `--http-term-public-only`. Transactions cannot use\nthis term.","With `page`, the server requests one page after the other, and the result is a stream of their elements. A function for `page` gets an object with the `params`,\nthe response's `header` and its `body`. It returns the next URL, an object with `url` or `params`, or null after the last page."]},now:{example:`r.table('films').get(1).update({seen: r.now()})('replaced')
// 1
r.table('films').filter(film => film('seen').gt(r.now().sub(3600)))('title')
// ["Alien"]`,options:[],text:["Returns the time of the server's clock, in UTC. Every `r.now()` of a query has the same value, so all documents of one write get the same time. In a changefeed, it\nstays the time at which the changefeed was opened.","It can be used in an atomic `update`, but not in an index or a write hook."]},ISO8601:{example:`r.ISO8601('1979-05-25T20:00:00+02:00').toEpochTime()
// 296503200
r.ISO8601('2024-07-01', {defaultTimezone: 'Europe/Berlin'}).toISO8601()
// "2024-07-01T00:00:00+02:00"
r.ISO8601('1979-05-25T20:00:00')
// Error: ISO 8601 string has no time zone, and no default time zone was provided.`,options:[[`defaultTimezone`,`none`,"the zone for a string that has none: an offset such as `'+02:00'`, `'Z'` for UTC, or a name such as `'Europe/Berlin'`. RethinkDB accepts no names"]],text:["Accepts a date with or without a time of day. The result keeps the offset of the string. A string without an offset is an error, unless you set `defaultTimezone`."]},toISO8601:{example:`r.epochTime(296496000.25).toISO8601()
// "1979-05-25T16:00:00.250+00:00"`,options:[],text:["The string has the time's own offset, and UTC is written as `+00:00`. Milliseconds appear only if they are not zero. Strings with different offsets do not sort by\ntheir instants, so store and compare the times themselves."]},epochTime:{example:`r.epochTime(296496000).toISO8601()
// "1979-05-25T16:00:00+00:00"`,options:[],text:["The number counts seconds, not milliseconds, so divide JavaScript's `Date.now()` by 1,000. It can be negative, and its fraction is kept to the millisecond. The result\nis in UTC."]},toEpochTime:{example:`r.time(1979, 5, 25, 'Z').toEpochTime()
// 296438400`,options:[],text:[`Returns the seconds since the start of 1970 in UTC, with milliseconds as a fraction. The offset of the time makes no difference. Use it for arithmetic that times do
not have, such as an average or rounding to full hours.`]},time:{example:`r.time(1979, 5, 25, 20, 30, 0, '+02:00').toISO8601()
// "1979-05-25T20:30:00+02:00"
r.time(2024, 1, 15, 'America/New_York').toISO8601()
// "2024-01-15T00:00:00-05:00"
r.time(2023, 2, 29, 'Z')
// Error: Error in time logic: Day of month is not valid for year.`,options:[],text:[`It takes four arguments for midnight, or all seven. Months and days count from 1, and only the seconds can have a fraction. A date that does not exist is an error.`,"The zone is `'Z'` for UTC, an offset such as `'+02:00'`, or a name such as `'Europe/Berlin'`, which RethinkDB does not accept. With a name, a local time that occurs\ntwice means the first one, and one that the clocks skip moves forward by the length of the gap."]},inTimezone:{example:`r.epochTime(0).inTimezone('-08:00').toISO8601()
// "1969-12-31T16:00:00-08:00"
r.time(2024, 7, 1, 12, 0, 0, 'Z').inTimezone('Europe/Berlin').hours()
// 14`,options:[],text:["The instant stays the same, and only the offset changes. The argument is an offset, `'Z'`, or a name from the IANA database, which RethinkDB does not accept.","For a name, the result has the zone's offset at that instant, and does not remember the name. So after adding months to a time, call `inTimezone` again. The function\nof an index cannot use names, because their rules can change."]},timezone:{example:`r.time(2024, 7, 1, 'Europe/Berlin').timezone()
// "+02:00"`,options:[],text:["Always returns an offset, even if the time was made with the name of a zone. UTC is `'+00:00'`."]},during:{example:`r.time(1980, 1, 1, 'Z').during(r.time(1979, 1, 1, 'Z'), r.time(1980, 1, 1, 'Z'))
// false
r.time(1980, 1, 1, 'Z').during(r.time(1979, 1, 1, 'Z'), r.time(1980, 1, 1, 'Z'), {rightBound: 'closed'})
// true`,options:[[`leftBound`,"`'closed'`","`'open'` leaves out the lower bound"],[`rightBound`,"`'open'`","`'closed'` includes the upper bound"]],text:["True if the time is at least `start` and **before** `end`, so adjacent periods never overlap. All three must be times; `r.minval` and `r.maxval` are not accepted. To\nread a period from an index, use [`between`](selecting.md#between) with times as its keys."]},date:{example:`r.time(1979, 5, 25, 20, 30, 0, '+02:00').date().toISO8601()
// "1979-05-25T00:00:00+02:00"`,options:[],text:[`Returns a time, not a string: the start of the day in the time's own offset. Use it to group by days. Times with different offsets have different midnights, so convert
them to one offset first.`]},timeOfDay:{example:`r.time(1979, 5, 25, 1, 0, 30, 'Z').timeOfDay()
// 3630`,options:[],text:[`The number is at least 0 and less than 86,400, in the time's own offset, with milliseconds as a fraction. Use it to compare times of day across dates, such as opening
hours.`]},year:{example:`r.time(1979, 12, 31, 23, 0, 0, 'Z').year()
// 1979
r.time(1979, 12, 31, 23, 0, 0, 'Z').inTimezone('+02:00').year()
// 1980`,options:[],text:[`Like all parts of a time, it depends on the offset: around New Year, the same instant can be in two years.`]},month:{example:`r.time(1979, 5, 25, 'Z').month()
// 5`,options:[],text:["January is 1 and December is 12, unlike in JavaScript's `Date`. You can compare the result with the [names of the months](#months)."]},day:{example:`r.time(1979, 5, 25, 'Z').day()
// 25`,options:[],text:["The number is from 1 to 31, in the time's own offset. For the weekday, use `dayOfWeek`."]},dayOfWeek:{example:`r.time(1979, 5, 25, 'Z').dayOfWeek()
// 5`,options:[],text:[`Sunday is 7, as in ISO 8601. You can compare the result with the [names of the weekdays](#weekdays).`]},dayOfYear:{example:`r.time(2024, 12, 31, 'Z').dayOfYear()
// 366`,options:[],text:[`The first of January is 1. The last of December is 365, or 366 in a leap year.`]},hours:{example:`r.time(1979, 5, 25, 20, 30, 15.5, 'Z').hours()
// 20`,options:[],text:["The number is an integer from 0 to 23, in the time's own offset. Times from `r.now` are in UTC, so call `inTimezone` first for the local hour."]},minutes:{example:`r.time(1979, 5, 25, 20, 30, 15.5, 'Z').minutes()
// 30`,options:[],text:[`The number is an integer from 0 to 59. It depends on the offset too, since some zones differ from UTC by half an hour.`]},seconds:{example:`r.time(1979, 5, 25, 20, 30, 15.5, 'Z').seconds()
// 15.5`,options:[],text:["The number is at least 0 and less than 60, to the millisecond. Add `floor` for whole seconds."]},monday:{example:`r.time(1979, 5, 25, 'Z').dayOfWeek().eq(r.friday)
// true
r.expr([r.saturday, r.sunday])
// [6,7]`,options:[],text:["These constants are the plain numbers that `dayOfWeek` returns. Write them without parentheses."]},tuesday:{example:`r.time(1979, 5, 25, 'Z').dayOfWeek().eq(r.friday)
// true
r.expr([r.saturday, r.sunday])
// [6,7]`,options:[],text:["These constants are the plain numbers that `dayOfWeek` returns. Write them without parentheses."]},wednesday:{example:`r.time(1979, 5, 25, 'Z').dayOfWeek().eq(r.friday)
// true
r.expr([r.saturday, r.sunday])
// [6,7]`,options:[],text:["These constants are the plain numbers that `dayOfWeek` returns. Write them without parentheses."]},thursday:{example:`r.time(1979, 5, 25, 'Z').dayOfWeek().eq(r.friday)
// true
r.expr([r.saturday, r.sunday])
// [6,7]`,options:[],text:["These constants are the plain numbers that `dayOfWeek` returns. Write them without parentheses."]},friday:{example:`r.time(1979, 5, 25, 'Z').dayOfWeek().eq(r.friday)
// true
r.expr([r.saturday, r.sunday])
// [6,7]`,options:[],text:["These constants are the plain numbers that `dayOfWeek` returns. Write them without parentheses."]},saturday:{example:`r.time(1979, 5, 25, 'Z').dayOfWeek().eq(r.friday)
// true
r.expr([r.saturday, r.sunday])
// [6,7]`,options:[],text:["These constants are the plain numbers that `dayOfWeek` returns. Write them without parentheses."]},sunday:{example:`r.time(1979, 5, 25, 'Z').dayOfWeek().eq(r.friday)
// true
r.expr([r.saturday, r.sunday])
// [6,7]`,options:[],text:["These constants are the plain numbers that `dayOfWeek` returns. Write them without parentheses."]},january:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},february:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},march:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},april:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},may:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},june:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},july:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},august:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},september:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},october:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},november:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},december:{example:`r.time(1979, r.may, 25, 'Z').month().eq(r.may)
// true`,options:[],text:["These constants are the plain numbers that `month` returns and `r.time` takes. Write them without parentheses."]},geojson:{example:`r.geojson({type: 'Point', coordinates: [2.35, 48.87]}).eq(r.point(2.35, 48.87))
// true
r.geojson({type: 'MultiPoint', coordinates: [[0, 0], [1, 1]]})
// Error: GeoJSON type \`MultiPoint\` is not supported.`,options:[],text:["Accepts the GeoJSON types `Point`, `LineString` and `Polygon`. Others, such as `MultiPolygon`, are an error: store their parts in an array, and index that with both\n`geo` and `multi`. Of a `Feature`, pass the field `geometry`. A position must have exactly two numbers, so an altitude is an error."]},toGeojson:{example:`r.table('cinemas').get(1)('place').toGeojson()
// {"coordinates":[2.35,48.87],"type":"Point"}
r.table('cinemas').get(1)('place').toGeojson()('coordinates')(1)
// 48.87`,options:[],text:["The result is a plain object with `type` and `coordinates`, which map libraries accept. It is also the way to read coordinates in a query, because the fields of a\ngeometry cannot be read directly."]},point:{example:`r.point(2.35, 48.87)
// {"$reql_type$":"GEOMETRY","coordinates":[2.35,48.87],"type":"Point"}
r.point(35.68, 139.69)
// Error: Latitude must be between -90 and 90.  Got 139.68999999999999773.`,options:[],text:[`The longitude is from -180 to 180, and the latitude from -90 to 90. Other numbers are an error. Many maps show the latitude first, so check the order.`,"`r.point` is [deterministic](functions.md#deterministic-functions), so the function of a geospatial index can build a point from two fields."]},line:{example:`r.line([0, 0], r.point(0, 1)).toGeojson()
// {"coordinates":[[0,0],[0,1]],"type":"LineString"}`,options:[],text:["Takes two or more points, each as an `r.point` or as an array of longitude and latitude. A line has no inside, even if it ends where it began: `fill` makes a polygon of\nit."]},polygon:{example:`r.polygon([0, 0], [0, 2], [2, 2]).toGeojson()
// {"coordinates":[[[0,0],[0,2],[2,2],[0,0]]],"type":"Polygon"}`,options:[],text:["Takes three or more corners, each as an `r.point` or as an array of longitude and latitude. The last corner is joined to the first one, and the edges must not cross each\nother. For a polygon with a hole, use `polygonSub`."]},polygonSub:{example:`r.polygon([0, 0], [0, 3], [3, 3], [3, 0]).polygonSub(r.polygon([1, 1], [1, 2], [2, 2], [2, 1])).includes(r.point(1.5, 1.5))
// false`,options:[],text:["Both arguments must be polygons without holes, and the second one must be completely inside the first. So it can only cut one hole. For several, pass all rings to\n`r.geojson`."]},circle:{example:`r.circle([2.35, 48.87], 10, {unit: 'km'}).includes(r.point(2.3, 48.9))
// true
r.circle([2.35, 48.87], 500, {fill: false}).toGeojson()('type')
// "LineString"`,options:[[`unit`,"`'m'`","the unit of the radius: `'m'`, `'km'`, `'mi'` for miles, `'nm'` for nautical miles, or `'ft'`"],[`numVertices`,`32`,`the number of corners`],[`fill`,"`true`","`false` returns the outline as a line"],[`geoSystem`,"`'WGS84'`","the shape of the earth: `'WGS84'`, `'unit_sphere'` for a sphere with a radius of one metre, or `{a: radius, f: flattening}` for another ellipsoid"]],text:[`The centre is a point, or an array of longitude and latitude. The radius must be positive, and less than a quarter of the earth's circumference.`,"The corners are on the circle, so the polygon is a little smaller than it: with 32 corners, by up to 0.5 % of the radius. For an exact limit, use `distance` or\n`getNearest`."]},fill:{example:`r.line([0, 0], [0, 2], [2, 2], [2, 0]).fill().includes(r.point(1, 1))
// true`,options:[],text:["The points of the line become the corners of a polygon. If the last point differs from the first one, the two are joined. As for `r.polygon`, there must be at least three\ncorners, and the edges must not cross."]},distance:{example:`r.point(2.35, 48.87).distance(r.point(-0.2, 51.51), {unit: 'km'}).round()
// 345
r.distance([0, 0], [3, 4], {unit: 'l2'})
// 5`,options:[[`unit`,"`'m'`","the unit of the result: `'m'`, `'km'`, `'mi'` for miles, `'nm'` for nautical miles, or `'ft'`. For vectors, it is `'cosine'` (the default), `'l2'` or `'dot'`"],[`geoSystem`,"`'WGS84'`","the shape of the earth: `'WGS84'`, `'unit_sphere'` for a sphere with a radius of one metre, or `{a: radius, f: flattening}` for another ellipsoid"]],text:[`At least one of the two geometries must be a point. The distance is measured along the surface of the earth, and is 0 for a point inside a polygon.`,"Unlike in RethinkDB, the arguments can also be two [vectors](../guide/vectors.md): arrays of numbers with the same length. `unit` then names the metric."]},intersects:{example:`r.line([0, 0], [2, 2]).intersects(r.line([0, 2], [2, 0]))
// true
r.table('cinemas')('place').intersects(r.circle([2.35, 48.87], 50, {unit: 'km'})).count()
// 1`,options:[],text:["Two geometries intersect if they have a point in common, which includes one being inside a polygon. On a sequence of geometries, it works like a `filter`. It uses no index:\nfor a table, use `getIntersecting`."]},includes:{example:`r.circle([0, 0], 1000).includes(r.point(0, 0.001))
// true
r.circle([0, 0], 1000).includes(r.line([0, 0], [0, 1]))
// false`,options:[],text:["The first geometry must be a polygon, and the second one must be completely inside it. On a sequence of polygons, it works like a `filter`, and keeps those that contain the\nargument."]},getIntersecting:{example:`r.table('cinemas').getIntersecting(r.circle([2.35, 48.87], 50, {unit: 'km'}), {index: 'place'})('name')
// ["Rex"]`,options:[[`index`,`required`,"an index that was created with `geo`"]],text:["Uses a geospatial index to find the points within an area, or the areas that contain a point. It must directly follow `table`. The documents are not sorted by distance. The\nresult is a selection, so it can be updated, or followed with `changes`."]},getNearest:{example:`r.table('cinemas').getNearest(r.point(0, 50), {index: 'place', maxDist: 1000, unit: 'km'}).map(found => [found('doc')('name'), found('dist').round()])
// [["Electric",169],["Rex",212]]
r.table('cinemas').getNearest(r.point(0, 50), {index: 'place'})
// []
r.table('cinemas').getNearest('electric cinema', {index: 'words'})('doc')('name')
// ["Electric"]`,options:[[`index`,`required`,`a geospatial, full-text or vector index. An array of full-text and vector indexes combines their results`],[`maxResults`,`100`,`the highest number of documents to return`],[`maxDist`,`100 km; none for vectors`,"leaves out documents that are further away. It is measured in `unit`"],[`unit`,"`'m'`","the unit of `maxDist` and `dist` for geometries: `'m'`, `'km'`, `'mi'`, `'nm'` or `'ft'`"],[`geoSystem`,"`'WGS84'`","the shape of the earth: `'WGS84'`, `'unit_sphere'` for a sphere with a radius of one metre, or `{a: radius, f: flattening}` for another ellipsoid"]],text:["With a geospatial index, the argument is a point. The result is an array of objects with the document in `doc` and its distance in `dist`, the nearest first. **By default, it\nonly looks 100 km far, and returns at most 100 documents.** It must directly follow `table`. The result is not a selection, and has no changefeed.","Unlike in RethinkDB, it also searches two other kinds of index. With a [full-text index](../guide/search.md), the argument is a search, and each result has a `score` instead of\n`dist`. With a [vector index](../guide/vectors.md), it is a vector. Those pages explain filters, highlights and combined searches."]}};export{e as default};