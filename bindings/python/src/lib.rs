//! The extension module for Python: the calls of `photondb-embedded`. The package's interface is in `photondb/`.
//!
//! Invariants: calls release the interpreter's lock, and no thread of the database calls Python.
//!
//! Does not know about: the operations, their arguments and their errors.

use std::os::fd::IntoRawFd;
use std::time::Duration;

use photondb_embedded::Reply;
use pyo3::IntoPyObjectExt;
use pyo3::prelude::{
    Bound, Py, PyAny, PyModule, PyModuleMethods, PyResult, Python, pyclass, pymethods, pymodule,
};

/// Interval at which a blocked call lets Python handle signals, such as Ctrl+C.
const SIGNAL_PERIOD: Duration = Duration::from_millis(100);

#[pyclass(frozen)]
struct Handle(photondb_embedded::Handle);

#[pymethods]
impl Handle {
    #[new]
    fn process() -> Self {
        Self(photondb_embedded::Handle::process())
    }

    fn call(&self, python: Python<'_>, operation: String, text: String, json: String) -> PyResult<Py<PyAny>> {
        let mut call = self.0.call(operation, text, json);
        loop {
            if let Some(reply) = python.detach(|| call.wait(SIGNAL_PERIOD)) {
                return value(python, reply);
            }
            python.check_signals()?;
        }
    }

    fn start(
        &self,
        python: Python<'_>,
        inbox: &Inbox,
        number: u32,
        operation: String,
        text: String,
        json: String,
    ) -> PyResult<Option<Py<PyAny>>> {
        let call = self.0.call(operation, text, json);
        python.detach(|| inbox.0.start(number, call)).map(|reply| value(python, reply)).transpose()
    }
}

#[pyclass(frozen)]
struct Inbox(photondb_embedded::Inbox);

#[pymethods]
impl Inbox {
    #[new]
    fn new() -> Self {
        Self(photondb_embedded::Inbox::default())
    }

    fn connect(&self) -> PyResult<i32> {
        Ok(self.0.connect()?.into_raw_fd())
    }

    fn cancel(&self, number: u32) {
        self.0.cancel(number);
    }

    fn take(&self, python: Python<'_>) -> PyResult<Vec<(u32, Py<PyAny>)>> {
        self.0.take().into_iter().map(|(number, reply)| Ok((number, value(python, reply)?))).collect()
    }
}

fn value(python: Python<'_>, reply: Reply) -> PyResult<Py<PyAny>> {
    match reply {
        Reply::Text(text) => text.into_py_any(python),
        Reply::Handle(handle) => Handle(handle).into_py_any(python),
    }
}

#[pymodule]
fn _native(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_class::<Handle>()?;
    module.add_class::<Inbox>()
}
