//! Writes the schema, the rows and the queries of TPC-H to files: `tpch SCALE DIRECTORY`.

use std::error::Error;
use std::fs;
use std::path::Path;

use photondb_sql::tpch;

fn main() -> Result<(), Box<dyn Error>> {
    let [_, scale, directory] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: tpch SCALE DIRECTORY".into());
    };
    let directory = Path::new(directory);
    fs::create_dir_all(directory)?;
    fs::write(directory.join("schema.sql"), tpch::SCHEMA)?;
    for (name, rows) in tpch::tables(scale.parse()?) {
        fs::write(directory.join(format!("{name}.tbl")), rows)?;
    }
    for (number, query) in (1..).zip(tpch::queries()) {
        fs::write(directory.join(format!("{number:02}.sql")), query + ";\n")?;
    }
    Ok(())
}
