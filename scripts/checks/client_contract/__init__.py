"""The parts of contract.py: scenarios, their nodes and lines, and drivers."""
