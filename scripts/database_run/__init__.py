"""The parts of `database_faults.py` and `state_faults.py`."""
