//! The stages of a pipeline, and its aggregation.

use std::sync::Arc;

use super::{Decoded, Decoder, Encode, Encoder, unknown};
use crate::function::Function;
use crate::sequence::{FilterDefault, GroupStage, NumberCollector, RowTransform, Stage, Terminal};
use crate::sort::FirstRows;

impl Encode for Stage {
    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        match self {
            Self::Map(function) => {
                out.byte(0);
                function.encode(out)
            }
            Self::Filter { predicate, default } => {
                out.byte(1);
                predicate.encode(out)?;
                default.encode(out)
            }
            Self::ConcatMap(function) => {
                out.byte(2);
                function.encode(out)
            }
            Self::Apply(transform) => {
                out.byte(3);
                transform.encode(out)
            }
            Self::Repeat(count) => {
                out.byte(4);
                count.encode(out)
            }
            Self::Group(group) => {
                out.byte(5);
                out.flag(group.by_index);
                out.flag(group.multi);
                out.functions(&group.functions)
            }
            // The profile is only known to this process.
            Self::Meter(..) => out.obstacle("profile"),
        }
    }
}

impl Encode for FilterDefault {
    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        match self {
            Self::Skip => out.byte(0),
            Self::Keep => out.byte(1),
            Self::Fail => out.byte(2),
            Self::Value(function) => {
                out.byte(3);
                function.encode(out)?;
            }
        }
        Some(())
    }
}

impl Encode for Terminal {
    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        let optional = |out: &mut Encoder<'_>, by: &Option<Arc<Function>>| {
            out.optional(by.as_ref(), |out, function| function.encode(out))
        };
        match self {
            Self::Collect => out.byte(0),
            Self::Count => out.byte(1),
            Self::Sum(by) => {
                out.byte(2);
                optional(out, by)?;
            }
            Self::Average(by) => {
                out.byte(3);
                optional(out, by)?;
            }
            Self::Extreme { maximum, by } => {
                out.byte(4);
                out.flag(*maximum);
                optional(out, by)?;
            }
            Self::Reduce(function) => {
                out.byte(5);
                function.encode(out)?;
            }
            // They are counted where the values of all shards are together.
            Self::Distinct { .. } => out.byte(6),
            Self::First(first) => {
                out.byte(7);
                first.encode(out)?;
            }
            // The statistic is applied where the numbers of all shards are together.
            Self::Numbers(collector) => {
                out.byte(8);
                out.functions(&collector.functions)?;
            }
            Self::Decimals { is_average, by } => {
                out.byte(9);
                out.flag(*is_average);
                optional(out, by)?;
            }
        }
        Some(())
    }
}

impl Encoder<'_> {
    pub(crate) fn functions(&mut self, functions: &[Arc<Function>]) -> Option<()> {
        self.list(functions, |out, function| function.encode(out))
    }

    pub(crate) fn transforms(&mut self, transforms: &[Arc<dyn RowTransform>]) -> Option<()> {
        self.list(transforms, |out, transform| transform.encode(out))
    }
}

impl Decoder<'_> {
    pub(crate) fn stage(&mut self) -> Decoded<Stage> {
        Ok(match self.byte()? {
            0 => Stage::Map(self.function()?),
            1 => Stage::Filter { predicate: self.function()?, default: self.filter_default()? },
            2 => Stage::ConcatMap(self.function()?),
            3 => Stage::Apply(self.transform()?),
            4 => Stage::Repeat(self.count()?),
            5 => {
                let (by_index, multi) = (self.flag()?, self.flag()?);
                Stage::Group(Arc::new(GroupStage { by_index, multi, functions: self.list(Self::function)? }))
            }
            _ => return unknown(),
        })
    }

    fn filter_default(&mut self) -> Decoded<FilterDefault> {
        Ok(match self.byte()? {
            0 => FilterDefault::Skip,
            1 => FilterDefault::Keep,
            2 => FilterDefault::Fail,
            3 => FilterDefault::Value(self.function()?),
            _ => return unknown(),
        })
    }

    pub(crate) fn terminal(&mut self) -> Decoded<Terminal> {
        Ok(match self.byte()? {
            0 => Terminal::Collect,
            1 => Terminal::Count,
            2 => Terminal::Sum(self.optional(Self::function)?),
            3 => Terminal::Average(self.optional(Self::function)?),
            4 => Terminal::Extreme { maximum: self.flag()?, by: self.optional(Self::function)? },
            5 => Terminal::Reduce(self.function()?),
            6 => Terminal::Distinct { counted: false },
            7 => Terminal::First(Arc::new(FirstRows::decode(self)?)),
            8 => {
                let functions = self.list(Self::function)?;
                Terminal::Numbers(Arc::new(NumberCollector { functions, statistic: None }))
            }
            9 => Terminal::Decimals { is_average: self.flag()?, by: self.optional(Self::function)? },
            _ => return unknown(),
        })
    }
}
