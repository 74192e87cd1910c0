//! Imports of files that other programs have written.

use photondb_test_support::{PythonClient, Topology};

use crate::python::run_with;

const PACKAGES: [&str; 5] =
    ["rethinkdb==2.4.10.post1", "openpyxl==3.1.5", "pymongo==4.20.3", "pyarrow==27.0.0", "xlsxwriter==3.3.7"];

fn run(parts: &[&str], checks: usize) {
    let client =
        PythonClient::fetch_packages("python-formats-2", &PACKAGES).expect("the packages can be fetched");
    run_with(
        Topology::Single,
        &client,
        "import_formats.py",
        &parts.iter().map(ToString::to_string).collect::<Vec<_>>(),
        checks,
    );
}

#[test]
fn workbooks_and_exports_of_mongodb() {
    run(&["workbooks", "bad_workbooks", "layouts", "mongodb", "other_forms_of_mongodb", "several_files"], 34);
}

#[test]
#[ignore = "long run"]
fn exported_workbooks_have_types_and_no_formulas() {
    run(&["exported_workbook"], 1);
}

#[test]
#[ignore = "long run"]
fn number_formats_of_workbooks() {
    run(&["number_formats"], 2);
}

#[test]
#[ignore = "long run"]
fn exports_and_dumps_are_not_converted() {
    run(&["round_trips"], 7);
}

#[test]
fn parquet_files() {
    run(&["parquet", "parquet_values"], 12);
}

#[test]
#[ignore = "needs LibreOffice"]
fn workbooks_of_libreoffice() {
    run(&["libreoffice"], 1);
}
