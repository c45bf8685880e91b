"""The parts of `database_faults.py`."""
