"""Runs the program that the first argument names, and then ends the process at once.

The usual shutdown of Python is left out, because grpcio 1.85.1 sometimes hangs in it.
"""

import faulthandler
import os
import runpy
import sys
import traceback

# A test gives up on its program after 120 s. Shortly before, show where each thread waits.
faulthandler.dump_traceback_later(110)

del sys.argv[0]
status = 0
try:
    runpy.run_path(sys.argv[0], run_name="__main__")
except BaseException:  # pylint: disable=broad-except
    traceback.print_exc()
    status = 1
sys.stdout.flush()
sys.stderr.flush()
os._exit(status)  # pylint: disable=protected-access
