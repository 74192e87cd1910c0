//! Notes how the rows of an application's replica have come by their values.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, Object};

use super::{Task, TaskKind};
use crate::derivation::{Derivation, Derivations, Origin};
use crate::local::effect::Effect;
use crate::write::Conflict;

impl Task<'_> {
    /// Completes the last effect, if this task has just added it.
    #[cold]
    pub(super) fn note_origin(&self, key: &Bytes, effects: &mut [Effect]) {
        let Some(effect) = effects.last_mut().filter(|it| it.key == *key && it.origin.is_none()) else {
            return;
        };
        let origin = match effect.old {
            Some(_) => Origin { derivations: self.derivations(), defaulted: Vec::new() },
            None => {
                let given = self.given_row();
                let names = effect.new.iter().filter_map(Datum::as_object).flat_map(Object::keys);
                Origin {
                    defaulted: names.filter(|name| given.get(name).is_none()).collect(),
                    ..Origin::default()
                }
            }
        };
        effect.origin = Some(Arc::new(origin));
    }

    fn given_row(&self) -> Datum {
        match self.kind {
            TaskKind::Insert(document, _) => document.clone(),
            TaskKind::Replace(function, _) => function.new_row(&Datum::Null).unwrap_or(Datum::Null),
        }
    }

    fn derivations(&self) -> Derivations {
        match self.kind {
            TaskKind::Insert(_, Conflict::Function(function)) => function.derivations(),
            TaskKind::Insert(..) => Derivations::default(),
            TaskKind::Replace(function, _) => {
                // SQL may have computed any column that it assigns from its former value.
                let mut derivations = function.derivations();
                for column in function.assignment().into_iter().flat_map(|assignment| assignment.columns()) {
                    derivations.add(vec![column.clone()], Derivation::Read);
                }
                derivations
            }
        }
    }
}
