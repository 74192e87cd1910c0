//! Checks the output of `photondb types` with the TypeScript compiler and the SDK's types.

use std::process::Command;
use std::time::Duration;

use photondb_admin::BuildFolder;
use photondb_test_support::server_binary;

const TIMEOUT: Duration = Duration::from_secs(900);
const TABLES: &str = r#"
    r.tableCreate("1-odd", {primaryKey: "a'b"}); r.tableCreate("empty"); r.tableCreate("notes");
    r.table("1-odd").insert({"": 1, "new": {}, "*/ }\n": [[], {"\u2028": r.point(1, 2)}], "é\\": r.binary("x")});
    r.table("1-odd").indexCreate("x', function(a) { return 1; } //");
    r.table("notes").insert([{id: 1, text: "a", due: r.now()}, {id: 2, text: "b"}]);
    r.table("notes").indexCreate("text")"#;
const PROGRAM: &str = r#"
    import { createClient } from "../bindings/typescript/src/index.js";
    import type { Schema } from "./schema.js";

    const db = createClient<Schema>({ urls: "http://localhost" });
    const notes = db.table("notes");
    export const due: Date | undefined = (await notes.getAll("a", { index: "text" }).run())[0]?.due;
    export const bytes: Uint8Array | undefined = (await db.table("1-odd").run())[0]?.["é\\"];
    await db.table("empty").insert({ anything: 1 }).run();
    // @ts-expect-error The field is a string.
    await notes.insert({ text: 1 }).run();
    // @ts-expect-error There is no such index.
    await notes.getAll("a", { index: "due" }).run();"#;

#[test]
#[ignore = "long run"]
fn written_types_compile() {
    let build_folder = BuildFolder::open().expect("the packages can be fetched");
    let project = build_folder.project();
    let photondb = |arguments: &[&str]| {
        let output =
            Command::new(server_binary()).current_dir(&project).args(arguments).output().expect("it runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).expect("text")
    };
    photondb(&["create", "-d", "data"]);
    photondb(&["query", "--data-dir", "data", TABLES]);
    let schema = photondb(&["types", "--data-dir", "data"]);
    let config =
        r#"{"extends": "./tsconfig.json", "compilerOptions": {"types": []}, "include": ["program.ts"]}"#;
    for (name, text) in [("schema.ts", schema.as_str()), ("program.ts", PROGRAM), ("program.json", config)] {
        std::fs::write(project.join(name), text).expect("it can be written");
    }
    let output =
        build_folder.run("tsc", &["--project", "program.json"], TIMEOUT).expect("tsc can be started");
    assert!(output.success, "{}\n{}\n{schema}", output.stdout, output.stderr);
}
