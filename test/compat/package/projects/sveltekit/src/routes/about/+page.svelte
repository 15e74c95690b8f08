<h1>About the shop</h1>
