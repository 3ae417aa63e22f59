import random
import time


def refund(order, receipt):
    return f"{order} is paid in crowns"


def answer(order):
    return refund(order, f"{time.time()}-{random.random()}")
