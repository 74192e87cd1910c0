//! Which spans are recorded.

use opentelemetry::trace::{SpanKind, TraceId};
use opentelemetry_sdk::trace::{IdGenerator, RandomIdGenerator, Sampler, SamplingDecision, ShouldSample};
use photondb_span::SpanContext;

use crate::settings::Variables;

const PARENT_BASED: &str = "parentbased_";

/// The sampler of `OTEL_TRACES_SAMPLER`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Sampling {
    /// The share of the traces that are recorded, from 0 to 1.
    ratio: f64,
    /// Whether the decision of a parent counts instead.
    follows_parent: bool,
}

impl Sampling {
    const DEFAULT: Self = Self { ratio: 1.0, follows_parent: true };

    pub(crate) fn read(variables: Variables<'_>) -> Self {
        let Some(sampler) = variables.get("OTEL_TRACES_SAMPLER") else { return Self::DEFAULT };
        let name = sampler.value.to_ascii_lowercase();
        let ratio = match name.strip_prefix(PARENT_BASED).unwrap_or(&name) {
            "always_on" => 1.0,
            "always_off" => 0.0,
            "traceidratio" => ratio(variables).unwrap_or(1.0),
            _ => {
                sampler.ignore("a sampler that this server has");
                return Self::DEFAULT;
            }
        };
        Self { ratio, follows_parent: name.starts_with(PARENT_BASED) }
    }

    /// Chooses the ids of a new span, and whether it is recorded.
    pub(crate) fn begin(self, parent: Option<SpanContext>) -> SpanContext {
        let ids = RandomIdGenerator::default();
        let new_trace = || u128::from_be_bytes(ids.new_trace_id().to_bytes()).max(1);
        let trace_id = parent.map_or_else(new_trace, |parent| parent.trace_id);
        let span_id = u64::from_be_bytes(ids.new_span_id().to_bytes()).max(1);

        let mut context = SpanContext::new(trace_id, span_id);
        context.is_sampled = match parent {
            Some(parent) if self.follows_parent => parent.is_sampled,
            _ => self.includes(trace_id),
        };
        context
    }

    /// All servers with the same ratio agree about a trace.
    fn includes(self, trace_id: u128) -> bool {
        let sampler = Sampler::TraceIdRatioBased(self.ratio);
        let result = sampler.should_sample(None, TraceId::from(trace_id), "", &SpanKind::Server, &[], &[]);
        result.decision == SamplingDecision::RecordAndSample
    }
}

fn ratio(variables: Variables<'_>) -> Option<f64> {
    let argument = variables.get("OTEL_TRACES_SAMPLER_ARG")?;
    let ratio = argument.number()?;
    if !(0.0..=1.0).contains(&ratio) {
        argument.ignore("a number from 0 to 1");
        return None;
    }
    Some(ratio)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::tests::with_variables;

    fn parent(trace_id: u128, flags: &str) -> Option<SpanContext> {
        SpanContext::parse(&format!("00-{trace_id:032x}-0000000000000001-{flags}"))
    }

    #[test]
    fn samplers_decide_as_their_names_say() {
        // Without a parent, with one that is sampled, and with one that is not.
        for (variables, expected) in [
            ("", [true, true, false]),
            ("TRACES_SAMPLER=xray", [true, true, false]),
            ("TRACES_SAMPLER=ALWAYS_ON", [true, true, true]),
            ("TRACES_SAMPLER=always_off", [false, false, false]),
            ("TRACES_SAMPLER=parentbased_always_off", [false, true, false]),
            ("TRACES_SAMPLER=parentbased_traceidratio TRACES_SAMPLER_ARG=0", [false, true, false]),
            ("TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=-1", [true, true, true]),
            ("TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=NaN", [true, true, true]),
        ] {
            let sampling = with_variables(variables, Sampling::read);
            let parents = [None, parent(7, "01"), parent(7, "00")];
            assert_eq!(parents.map(|parent| sampling.begin(parent).is_sampled), expected, "{variables}");
        }
    }

    #[test]
    fn a_ratio_keeps_its_share_of_the_traces() {
        let sampling = with_variables("TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=0.25", Sampling::read);
        let mut random = fastrand::Rng::with_seed(1);
        let spans = (0..4000).map(|_| sampling.begin(parent(random.u128(1..), "01")));
        let sampled = spans.filter(|span| span.is_sampled).count();
        assert!((900..1100).contains(&sampled), "{sampled}");
    }
}
