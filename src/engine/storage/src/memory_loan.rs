//! Memory that other work takes from the page cache.

/// Memory by which the page cache is smaller until this is dropped. The default is none.
#[derive(Default)]
#[must_use]
pub struct MemoryLoan(Option<Box<dyn FnOnce() + Send>>);

impl MemoryLoan {
    /// A loan that ends with a call of `give_back`.
    pub fn new(give_back: impl FnOnce() + Send + 'static) -> Self {
        Self(Some(Box::new(give_back)))
    }
}

impl Drop for MemoryLoan {
    fn drop(&mut self) {
        if let Some(give_back) = self.0.take() {
            give_back();
        }
    }
}
