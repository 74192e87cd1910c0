"""The features of the server through HTTP and the TypeScript SDK, beside the drivers' port."""
