//! Checks the page about the admin interface in the guide.

use photondb_test_support::workspace_root;

#[test]
fn clicks_in_the_guide_are_those_of_the_browser_tests() {
    let read = |path: &str| std::fs::read_to_string(workspace_root().join(path)).expect("it can be read");
    let (guide, spec) = (read("docs/guide/admin.md"), read("tests/admin/browser/everyday.spec.ts"));
    let (_, section) = guide.split_once("## Clicks for everyday jobs").expect("the section");
    let mut checked = 0;
    for line in section.lines() {
        let mut cells = line.trim_matches('|').split('|').map(str::trim);
        let (Some(job), Some(clicks)) = (cells.next(), cells.next()) else { continue };
        if clicks.parse::<u32>().is_ok() {
            let test = format!("job(\"{job}\", {clicks},");
            assert!(spec.contains(&test), "there is no `{test}` in everyday.spec.ts");
            checked += 1;
        }
    }
    assert!(checked >= 5, "{checked} jobs are in the table");
}
