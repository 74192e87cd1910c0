//! A collection of metrics, grouped by name.

use prometheus::proto::{Bucket, Counter, Gauge, Histogram, LabelPair, Metric, MetricFamily, MetricType};
use prometheus::{Error, TextEncoder};

/// A collection of metrics, grouped by name.
#[derive(Default)]
pub(super) struct Families {
    families: Vec<MetricFamily>,
    /// Names of the metrics without a type.
    untyped: Vec<&'static str>,
}

type Labels<'a> = [(&'a str, &'a str)];

impl Families {
    /// Adds a value that only increases.
    pub(super) fn counter(&mut self, name: &str, help: &str, labels: &Labels<'_>, value: f64) {
        let mut counter = Counter::default();
        counter.set_value(value);
        let mut metric = labelled(labels);
        metric.set_counter(counter);
        self.push(name, help, MetricType::COUNTER, metric);
    }

    /// Adds a value that may increase and decrease.
    pub(super) fn gauge(&mut self, name: &str, help: &str, labels: &Labels<'_>, value: f64) {
        let mut gauge = Gauge::default();
        gauge.set_value(value);
        let mut metric = labelled(labels);
        metric.set_gauge(gauge);
        self.push(name, help, MetricType::GAUGE, metric);
    }

    /// Adds a value without declaring its type.
    pub(super) fn untyped(&mut self, name: &'static str, help: &str, labels: &Labels<'_>, value: f64) {
        self.gauge(name, help, labels, value);
        self.untyped.push(name);
    }

    /// Adds a histogram. `classes` has one element more than `bounds`.
    pub(super) fn histogram(
        &mut self,
        name: &str,
        help: &str,
        labels: &Labels<'_>,
        bounds: &[f64],
        classes: &[u64],
        total: f64,
    ) {
        let mut below = 0;
        let buckets = bounds.iter().zip(classes).map(|(bound, count)| {
            below += count;
            let mut bucket = Bucket::default();
            bucket.set_upper_bound(*bound);
            bucket.set_cumulative_count(below);
            bucket
        });
        let mut histogram = Histogram::default();
        histogram.set_bucket(buckets.collect());
        histogram.set_sample_count(classes.iter().sum());
        histogram.set_sample_sum(total);
        let mut metric = labelled(labels);
        metric.set_histogram(histogram);
        self.push(name, help, MetricType::HISTOGRAM, metric);
    }

    /// Returns all metrics in the text format.
    pub(super) fn encode(mut self) -> Result<String, Error> {
        let mut text = TextEncoder::new().encode_to_string(&self.families)?;
        self.untyped.dedup();
        for name in self.untyped {
            // The encoder does not support this type.
            text = text.replace(&format!("# TYPE {name} gauge\n"), &format!("# TYPE {name} untyped\n"));
        }
        Ok(text)
    }

    fn push(&mut self, name: &str, help: &str, kind: MetricType, metric: Metric) {
        if let Some(family) = self.families.iter_mut().find(|family| family.name() == name) {
            family.mut_metric().push(metric);
            return;
        }
        let mut family = MetricFamily::default();
        family.set_name(name.to_owned());
        family.set_help(help.to_owned());
        family.set_field_type(kind);
        family.set_metric(vec![metric]);
        self.families.push(family);
    }
}

fn labelled(labels: &Labels<'_>) -> Metric {
    let pair = |(name, value): &(&str, &str)| {
        let mut pair = LabelPair::default();
        pair.set_name((*name).to_owned());
        pair.set_value((*value).to_owned());
        pair
    };
    let mut metric = Metric::default();
    metric.set_label(labels.iter().map(pair).collect());
    metric
}
