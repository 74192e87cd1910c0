"""Three requests of a chat through each interface, beside PostgreSQL."""
