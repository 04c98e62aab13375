"""One-time work on what earlier releases stored, if it needs keys, files or services.

Each module `step_NN_NAME` has a coroutine `run(upgrade)`. The table `cleanup` lists the numbers that are
done, and a new home begins with all of them. A step may be killed at any point, and then runs again.
"""
