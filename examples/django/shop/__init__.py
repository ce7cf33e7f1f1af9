"""A ticket shop. docs/SELLING.md explains it."""
