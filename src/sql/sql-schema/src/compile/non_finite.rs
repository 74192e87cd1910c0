//! Arithmetic with NaN and the infinities, whose stored forms are no numbers.

const NAN: &str = "\"NaN\"";
const INFINITY: &str = "\"Infinity\"";
const NEGATIVE_INFINITY: &str = "[\"-Infinity\"]";

fn is_finite(value: &str) -> String {
    format!("{value}.typeOf().eq(\"NUMBER\")")
}

/// The term `finite` if both variables are finite, and otherwise what IEEE 754 gives for this method.
pub(super) fn binary(method: &str, [left, right]: [&str; 2], finite: &str) -> String {
    // Only signs matter then. With these stand-ins, a result is huge if it is infinite, and small if it is NaN.
    let stand_in = |value: &str| {
        format!(
            "r.branch({value}.eq({INFINITY}), 1e150, {value}.eq({NEGATIVE_INFINITY}), -1e150, {value}.gt(0), 1, {value}.lt(0), -1, 0)"
        )
    };
    let small =
        if method == "div" { format!("r.branch({}, 0, {NAN})", is_finite(left)) } else { NAN.to_owned() };
    format!(
        "r.branch({}.and({}), {finite}, {left}.eq({NAN}).or({right}.eq({NAN})), {NAN}, {}.{method}({}).do(result => \
         r.branch(result.gt(1e100), {INFINITY}, result.lt(-1e100), {NEGATIVE_INFINITY}, {small})))",
        is_finite(left),
        is_finite(right),
        stand_in(left),
        stand_in(right)
    )
}

/// The same for `-`, `abs`, `floor` or `ceil` of one variable.
pub(super) fn unary(name: &str, value: &str, finite: &str) -> String {
    let of_negative = if matches!(name, "-" | "abs") { INFINITY } else { NEGATIVE_INFINITY };
    let of_positive = if name == "-" { NEGATIVE_INFINITY } else { INFINITY };
    format!(
        "r.branch({}, {finite}, {value}.eq({NAN}), {NAN}, {value}.eq({INFINITY}), {of_positive}, {of_negative})",
        is_finite(value)
    )
}

/// `sum` or `avg` of a sequence of doubles.
pub(super) fn aggregate(name: &str, values: &str) -> String {
    let has = |special: &str| format!("{values}.filter(value => value.eq({special})).count().gt(0)");
    let [nan, positive, negative] = [NAN, INFINITY, NEGATIVE_INFINITY].map(has);
    format!(
        "r.branch({nan}.or({positive}.and({negative})), {NAN}, {positive}, {INFINITY}, {negative}, r.expr({NEGATIVE_INFINITY}), \
         {values}.map(value => r.branch({}, value, 0)).{name}())",
        is_finite("value")
    )
}
