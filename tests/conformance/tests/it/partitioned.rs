//! Compares partitioned tables with the recorded responses, at a server without a replica.

use photondb_conformance::{ExpectedFailures, Report, VectorFile, run_on_cluster};
use photondb_test_support::PartitionedCluster;

use crate::recorded_answers::{ONLY_VARIABLE, folder, show_counts};

/// The files of the usual run.
const SAMPLE: &str = "joins,mutation/replace,mutation/delete,changefeeds/point,transform/";
/// Files that would notice the anchor, because they list or drop all tables.
const WITHOUT_ANCHOR: &str = "meta/,matrix/arity,matrix/ddl,matrix/system,regression/46,regression/370";

#[test]
#[ignore = "needs a cluster"]
fn partitioned_tables_answer_as_recorded() {
    let selection = std::env::var(ONLY_VARIABLE)
        .unwrap_or_else(|_| if photondb_sample::omits("most files") { SAMPLE } else { "" }.to_owned());
    let files = VectorFile::load_all(&folder().join("vectors")).expect("the vectors can be read");
    let selected = files.into_iter().filter(|file| is_among(file, &selection));
    let (last, first): (Vec<_>, Vec<_>) = selected.partition(|file| is_among(file, WITHOUT_ANCHOR));

    let directory = tempfile::tempdir().expect("a temporary folder");
    let cluster = PartitionedCluster::start(directory.path(), "key", &[]).expect("the cluster starts");
    let mut report = Report { files: Vec::new() };
    let mut surprises = replay(&cluster, &first, &mut report);
    cluster.drop_anchor().expect("the anchor is dropped");
    surprises += replay(&cluster, &last, &mut report);
    show_counts(&report);
    assert!(report.checks() > 0, "no file is selected");
    assert_eq!(surprises, 0, "see above; the servers printed:\n{}", cluster.output());
}

fn is_among(file: &VectorFile, words: &str) -> bool {
    words.split(',').any(|word| file.name.contains(word.trim()))
}

/// Prints the checks that contradict the lists of differences, and returns their number.
fn replay(cluster: &PartitionedCluster, files: &[VectorFile], report: &mut Report) -> usize {
    let load = |name| ExpectedFailures::load(&folder().join(name)).expect("the list can be read");
    let general = load("expected_failures.txt");
    let partitioned = load("partitioned_failures.txt");
    let mut surprises = 0;
    for file in files.iter().map(|file| run_on_cluster(cluster.port(), file)) {
        for check in file.checks.iter().filter(|check| !general.contains(&file.name, check.n)) {
            if check.failure.is_some() != partitioned.contains(&file.name, check.n) {
                let failure = check.failure.as_deref().unwrap_or("passes, so take it off the list");
                println!("{}:{}  {}\n    {failure}", file.name, check.n, check.reql);
                surprises += 1;
            }
        }
        report.files.push(file);
    }
    surprises
}
